{{- if not .Values.existingSecret }}
{{- $secret := required "set secret to the output of `openssl rand -base64 32`, the same in all regions" .Values.secret | toString | trim }}
{{- if lt (len $secret) 16 }}{{ fail "secret needs at least 16 bytes; use `openssl rand -base64 32`" }}{{ end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "geolru.labels" . | nindent 4 }}
data:
  secret: {{ b64enc $secret | quote }}
  password: {{ .Values.password | default (print "password of clients:" $secret | sha256sum) | toString | b64enc | quote }}
  other-password: {{ .Values.otherPassword | default "" | toString | b64enc | quote }}
{{- end }}
