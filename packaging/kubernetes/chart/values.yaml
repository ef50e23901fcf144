# docs/operations/kubernetes.md explains this chart, and docs/operations/sizing.md how to choose capacity and reserve.

region: ""  # Required, such as eu-west.
secret: ""  # Required, and equal in all regions. Make it with: openssl rand -base64 32
seeds: []   # An address in each other region.

password: ""       # The password of Redis clients. Its default is derived from the secret, and changes with it.
otherPassword: ""  # A second accepted password, during a rotation.
# The name of a Secret of your own, with the keys secret, password and other-password. The last may be empty.
existingSecret: ""

fullnameOverride: ""  # Names the objects instead of the release. A later change leaves the old volumes behind.
image: registry.example/geolru-server:0.10.0  # Build it from packaging/kubernetes/Dockerfile.
imagePullSecrets: []
replicas: 3
capacity: 4GiB  # The cache size of each pod. The chart calculates the memory limit and the grace period from it.
reserve: 220MiB
# The size of each volume, such as 20Gi. The default is twice the sum of capacity and reserve, and upgrades keep it.
# Argo CD and `helm template` cannot look up the installed size, so set it there before you change capacity or reserve.
volumeSize: ""
cpu: "1"  # A request without a limit, because a throttled member delays its neighbours' writes.
# If true, a pod requests only the memory of its cache. Its limit still allows for the buffers of slow clients.
overcommitBuffers: false
storageClass: ""
nodeSelector: {}
tolerations: []
podLabels: {}  # The chart's own app.kubernetes.io/name and /instance win, because it selects its pods by them.
podAnnotations: {}
extraVolumes: []  # For example, a Secret with the files of settings.client_tls_certificate and client_tls_key.
extraVolumeMounts: []

# A load balancer that other regions use as their seed. Annotate it as internal for your cloud.
seedService:
  enabled: false
  annotations: {}

# Any further settings of geolru-server.
settings:
  cluster: shop  # Each service has a cluster of its own, which is named after the service.
  copies: 2
  max_ttl: 14d
  source_lag: 1s
  kept_keys: ["session:", "lock:"]  # Other keys do not evict these.
  # These lists change what a SET after a DEL does, so set them only to your application's own prefixes.
  # database_keys: ["row:"]
  # session_keys: ["session:"]
  sentinel_name: cache
