{{- define "geolru.fullname" -}}
{{ .Values.fullnameOverride | default .Release.Name }}
{{- end }}

{{- define "geolru.labels" -}}
app.kubernetes.io/name: geolru
app.kubernetes.io/instance: {{ include "geolru.fullname" . | quote }}
{{- end }}

{{/* Converts a size to MiB. As in the server, all units are powers of 1,024. */}}
{{- define "geolru.mib" -}}
{{- $size := . | toString | nospace | lower }}
{{- if not (regexMatch `^[0-9]+(\.[0-9]+)?[mg]i?b?$` $size) }}
{{- fail (printf "%v is no size for capacity or reserve; write it like 512MiB or 4GiB" .) }}
{{- end }}
{{- mulf (regexFind "[0-9.]+" $size) (ternary 1024 1 (contains "g" $size)) | ceil | int }}
{{- end }}

{{/* Takes a setting's value and the factors of its units, and returns the amount. The server checks the value. */}}
{{- define "geolru.amount" -}}
{{- $text := first . | toJson | nospace | lower }}
{{- mulf (regexFind "[0-9.]+" $text) (get (last .) (regexFind "ms|[a-z]" $text)) | ceil | int }}
{{- end }}

{{/* Converts a quantity of Kubernetes to MiB. */}}
{{- define "geolru.quantity" -}}
{{- $units := dict "m" 1e-3 "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 0x1p10 "Mi" 0x1p20 "Gi" 0x1p30 "Ti" 0x1p40 }}
{{- div (mulf (regexFind "[0-9.]+" .) (get $units (regexFind "[A-Za-z]*$" .))) 1048576 }}
{{- end }}

{{/* Takes a setting's name and value, and returns the text of its variable. Refuses text that YAML has misread. */}}
{{- define "geolru.value" -}}
{{- $name := first . }}{{ $value := last . }}{{ $isList := kindIs "slice" $value }}
{{- $isText := or $isList (regexMatch "(region|cluster|zone|name|seeds|keys)$" $name) }}
{{- range ternary $value (list $value) $isList }}
{{- $text := and (kindIs "float64" .) (not $isList) | ternary (toJson .) (toString .) }}
{{- $isAltered := or (kindIs "bool" .) (and (kindIs "float64" .) (not (regexMatch "^-?[0-9]{1,15}$" $text))) }}
{{- if or (kindIs "map" .) (kindIs "slice" .) (and $isText $isAltered) }}
{{- fail (printf "%s: YAML has read %s, which is no text; put it in quotes, as in \"session:\". To keep what a running release uses, write %q" $name (toJson .) $text) }}
{{- else if and $isList (hasSuffix "keys" $name) (regexMatch "[,\n]" (trim $text)) }}
{{- fail (printf "%s: the server would split %q; shorten it. To keep what a running release uses, list its parts" $name .) }}
{{- end }}
{{- end }}
{{- kindIs "float64" $value | ternary (toJson $value) (join "," $value) }}
{{- end }}

{{/* Takes the chart's context and a key of its Secret, and returns the command that prints the value. */}}
{{- define "geolru.reveal" -}}
{{- $key := last . }}{{ with first . -}}
kubectl -n {{ .Release.Namespace }} get secret {{ .Values.existingSecret | default (include "geolru.fullname" .) }} -o jsonpath='{.data.{{ $key }}}' | base64 -d
{{- end }}
{{- end }}
