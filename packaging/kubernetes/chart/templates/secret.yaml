{{- $fullname := include "geolru.fullname" . -}}
{{- if not .Values.existingSecret }}
{{- range $name, $key := dict "secret" "secret" "password" "password" "otherPassword" "other-password" }}
{{- $value := get $.Values $name }}
{{- /* Only --set yields an int64, and that keeps its digits. */}}
{{- $isExact := or (kindIs "string" $value) (and $value (kindIs "int64" $value)) }}
{{- $isUnset := or (kindIs "invalid" $value) (and (eq $name "otherPassword") (eq (toString $value) "false")) }}
{{- if not (or $isExact $isUnset) }}
{{- fail (printf "%s is no text, so YAML may have altered it; put it in quotes, or use --set-string. To keep what a running release uses, set it to the output of: %s" $name (include "geolru.reveal" (list $ $key))) }}
{{- end }}
{{- end }}
{{- $secret := required "set secret to the output of `openssl rand -base64 32`, the same in all regions" .Values.secret | toString | trim }}
{{- /* Running pods would ignore these credentials, and fail only at their next start. */}}
{{- range regexFindAll `(?m)^[ \t]*[^#\s].*` $secret -1 | default (list "") }}
{{- if lt (len (trim .)) 16 }}{{ fail "secret needs at least 16 bytes in each line, and # begins a comment; use `openssl rand -base64 32`" }}{{ end }}
{{- end }}
{{- if and .Values.password (not (toString .Values.password | splitList "\n" | first | trim)) }}
{{- fail "the first line of password is blank; put the password there" }}
{{- end }}
{{- if and (contains "\n" $secret) (not .Values.password) }}
{{- fail (print "a secret of several lines needs password, because the default password changes with the secret. To keep what a running release uses, set password to the output of: " (include "geolru.reveal" (list . "password"))) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ quote $fullname }}
  labels: {{- include "geolru.labels" . | nindent 4 }}
data:
  secret: {{ b64enc $secret | quote }}
  password: {{ .Values.password | default (print "password of clients:" $secret | sha256sum) | toString | b64enc | quote }}
  other-password: {{ .Values.otherPassword | default "" | toString | b64enc | quote }}
{{- end }}
