{{- range omit .Values "region" "secret" "seeds" "password" "otherPassword" "existingSecret" "image" "imagePullSecrets"
  "replicas" "capacity" "reserve" "cpu" "storageClass" "nodeSelector" "tolerations" "seedService" "settings" "global" | keys }}
{{- fail (printf "%s is no value of this chart; see values.yaml, and put the server's settings under settings" .) }}
{{- end }}
{{- $capacity := include "geolru.mib" .Values.capacity | int }}
{{- $reserve := include "geolru.mib" .Values.reserve | int }}
{{- /* The manual's sum for a member, its followers and its Redis clients. */}}
{{- $memory := add $capacity (div $capacity 5) $reserve 64 (div $capacity 3) 512 384 64 }}
{{- $seeds := printf "%s-members.%s.svc" .Release.Name .Release.Namespace }}
{{- with .Values.seeds }}{{ $seeds = print $seeds "," (include "geolru.value" .) }}{{ end }}
{{- $own := dict "region" (required "set region, such as eu-west" .Values.region) "seeds" $seeds
  "capacity_bytes" (printf "%dMiB" $capacity) "reserve_bytes" (printf "%dMiB" $reserve)
  "listen" ":7400" "bind" "*" "port" 6379 "http" ":9121" "snapshot_dir" "/var/lib/geolru/snapshot"
  "secret_file" "/etc/geolru/secret" "password_file" "/etc/geolru/password"
  "other_password_file" "/etc/geolru/other-password" }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "geolru.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ .Release.Name }}-members
  # After a full stop, the snapshots are served only once all pods are back.
  podManagementPolicy: Parallel
  # DNS answers are cached for 30 s. With this pause, a new pod always finds its predecessor in the update.
  minReadySeconds: 35
  selector:
    matchLabels: {{- include "geolru.labels" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "geolru.labels" . | nindent 8 }}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9121"
    spec:
      # A member drains for up to 10 s, and then writes its snapshot.
      terminationGracePeriodSeconds: {{ add 30 (div $capacity 64) }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      securityContext:
        runAsNonRoot: true
        runAsUser: 65534
        runAsGroup: 65534
        fsGroup: 65534
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      # These are preferences, so pods also run on nodes without a zone.
      topologySpreadConstraints:
        {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "geolru.labels" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: geolru
          image: {{ .Values.image | quote }}
          command: [geolru-server]
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - {name: GEOLRU_ADVERTISE, value: "[$(POD_IP)]:7400"}
            - name: GEOLRU_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # Since 1.35, Kubernetes copies this label from the node to the pod.
            - name: GEOLRU_ZONE
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['topology.kubernetes.io/zone']"}}
            {{- range $name, $value := .Values.settings }}
            {{- if hasKey $own $name }}{{ fail (printf "the chart sets settings.%s itself; see values.yaml" $name) }}{{ end }}
            {{- end }}
            {{- range $name, $value := merge (dict) $own .Values.settings }}
            - {name: GEOLRU_{{ upper $name | replace "-" "_" }}, value: {{ include "geolru.value" $value | quote }}}
            {{- end }}
          ports:
            - {name: redis, containerPort: 6379}
            - {name: geolru, containerPort: 7400}
            - {name: metrics, containerPort: 9121}
          # /healthz answers while a member loads or copies, so a slow start is never cut short.
          startupProbe:
            httpGet: {path: /healthz, port: metrics}
            periodSeconds: 1
            failureThreshold: 120
          livenessProbe:
            httpGet: {path: /healthz, port: metrics}
            timeoutSeconds: 5
          readinessProbe:
            httpGet: {path: /readyz, port: metrics}
            periodSeconds: 2
            timeoutSeconds: 2
          lifecycle:
            # Clients keep arriving until the service has dropped this pod.
            preStop: {exec: {command: [sleep, "5"]}}
          resources:
            requests: {cpu: {{ .Values.cpu | quote }}, memory: {{ $memory }}Mi}
            limits: {memory: {{ $memory }}Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: secret, mountPath: /etc/geolru, readOnly: true}
            - {name: data, mountPath: /var/lib/geolru}
      volumes:
        - name: secret
          secret: {secretName: {{ .Values.existingSecret | default .Release.Name | quote }}, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ mul 2 (add $capacity $reserve) }}Mi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "geolru.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "geolru.labels" . | nindent 6 }}
