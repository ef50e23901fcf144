{{- define "geolru.labels" -}}
app.kubernetes.io/name: geolru
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Converts a size to MiB. As in the server, all units are powers of 1,024. */}}
{{- define "geolru.mib" -}}
{{- $size := . | toString | nospace | lower }}
{{- if not (regexMatch `^[0-9]+(\.[0-9]+)?[mg]i?b?$` $size) }}
{{- fail (printf "%v is no size for capacity or reserve; write it like 512MiB or 4GiB" .) }}
{{- end }}
{{- mulf (regexFind "[0-9.]+" $size) (ternary 1024 1 (contains "g" $size)) | ceil | int }}
{{- end }}

{{/* Returns a setting as its variable takes it. Kubernetes would expand a single dollar sign. */}}
{{- define "geolru.value" -}}
{{- if kindIs "slice" . }}{{ join "," . | replace "$" "$$" }}
{{- else if kindIs "float64" . }}{{ toJson . }}
{{- else }}{{ toString . | replace "$" "$$" }}
{{- end }}
{{- end }}
