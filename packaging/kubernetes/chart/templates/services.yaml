{{- $fullname := include "geolru.fullname" . -}}
# For Redis clients.
apiVersion: v1
kind: Service
metadata:
  name: {{ quote $fullname }}
  labels: {{- include "geolru.labels" . | nindent 4 }}
spec:
  selector: {{- include "geolru.labels" . | nindent 4 }}
  ports:
    - {name: redis, port: 6379}
---
# The seed of members and followers. Pods must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ $fullname }}-members
  labels: {{- include "geolru.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "geolru.labels" . | nindent 4 }}
  ports:
    - {name: geolru, port: 7400}
    - {name: metrics, port: 9121}
{{- if .Values.seedService.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $fullname }}-seed
  labels: {{- include "geolru.labels" . | nindent 4 }}
  annotations: {{- toYaml .Values.seedService.annotations | nindent 4 }}
spec:
  type: LoadBalancer
  publishNotReadyAddresses: true
  selector: {{- include "geolru.labels" . | nindent 4 }}
  ports:
    - {name: geolru, port: 7400}
{{- end }}
