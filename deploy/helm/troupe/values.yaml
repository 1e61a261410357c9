# docs/operate/kubernetes.md in the Troupe repository describes installation and operation, and what an empty value means.

image:
  # Required. Build the image from deploy/Dockerfile and push it to your registry.
  repository: ""
  # Default: the chart's appVersion. Put it in quotes if it looks like a number.
  tag: ""
  # Takes precedence over the tag, as in sha256:….
  digest: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []
# Whether a new release of Troupe can be rolled back until you run `troupe cluster finalize`. Until then, its new
# features are unavailable. With false, an upgrade becomes permanent when the last pod has started.
holdUpgrade: true

# The number of nodes: 3 or more, or 1 for development. Lowering it drains and removes the surplus nodes, and deletes
# their volume claims.
replicas: 3
# The cluster's name on the bus. Default: the release's name. It cannot be changed later.
cluster: ""
# Node settings, with the names in docs/reference/settings.md, such as { shards: 16, http_allow: [api.example.com] }.
settings:
  log_format: json

secrets:
  # Required unless `open` is set: a Secret with the files of a secrets directory, from `troupe secrets new`.
  existingSecret: ""
  # A token with the permission `admin`. Only the Jobs that scale down mount it.
  adminToken:
    name: troupe-tokens
    key: admin
  # A token with the permission `status`, for the ServiceMonitor.
  metricsToken:
    name: troupe-tokens
    key: metrics
# Run without authentication. Everyone who can reach a pod gets full access.
open: false
# Accept tokens without tls.enabled, because the network or a service mesh encrypts. An installation needs one of the two.
plainHttp: false

tls:
  # Use TLS for the HTTP API, for direct connections and for the bundled NATS. Set existingSecret or issuerRef.
  enabled: false
  # A Secret with tls.crt, tls.key and ca.crt.
  existingSecret: ""
  # The cert-manager issuer of the certificate, such as { kind: ClusterIssuer, name: internal }.
  issuerRef: {}
  # Further names for that certificate.
  extraDnsNames: []
  # Set this to false if the certificate is from a public CA, so that it has no ca.crt and cannot name the pods.
  privateCA: true
  # The name that the Jobs and Prometheus expect in the certificate. Default: the Service's full DNS name.
  serverName: ""

# Whether nodes connect to each other directly instead of through NATS. `auto` enables this if the connections can be
# encrypted (tls.enabled and tls.privateCA) or if `open` is set. `true` also allows unencrypted connections.
direct: auto

nats:
  # The URL of an existing NATS server or cluster. If it is empty, the chart runs NATS with the values below.
  url: ""
  image: nats:2.15
  replicas: 3
  # Appended to the server's configuration.
  extraConfig: ""
  resources:
    requests:
      cpu: 100m
      memory: 128Mi
    limits:
      memory: 1Gi

# Each node's volume. Kubernetes does not allow changing these values in an existing StatefulSet.
persistence:
  size: 32Gi
  # Default: the default storage class. Every write waits for fsync, so choose SSDs.
  storageClass: ""

zone:
  # Where a node gets its `zone` setting:
  #   node  from the label of its Kubernetes node; creates a ClusterRole that may get nodes
  #   pod   from the label of its pod, which Kubernetes 1.35 and later copy from the node; needs no permission
  #   none  nodes have no zone
  source: node
  label: topology.kubernetes.io/zone

# How the pods of Troupe, and those of NATS, are spread: `required` or `preferred`.
spread:
  hosts: required
  zones: preferred

backup:
  # s3://BUCKET/PREFIX enables scheduled backups.
  to: ""
  # An interval, or a cron expression in UTC.
  schedule: 1h
  keep: 24
  # The age public keys for which backups are encrypted, or [none] for no encryption.
  recipients: []

restore:
  # s3://BUCKET/PREFIX creates the cluster from the newest backup there. The URL of an object selects that backup.
  from: ""
  # Whether the restored cluster sends no requests until `troupe cluster resume`.
  paused: true
  # The age private key of an encrypted backup.
  identity:
    name: ""
    key: identity

# The object store for backup.to and restore.from.
s3:
  # A Secret with the keys AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  existingSecret: ""
  # Set this instead if the platform provides credentials, usually through serviceAccount.annotations.
  workloadIdentity: false
  region: ""
  # Default: Amazon S3.
  endpoint: ""

scaleDown:
  # The time allowed for draining. Pass a longer --timeout to Helm.
  timeoutSeconds: 1800

service:
  type: ClusterIP
  port: 7070
  annotations: {}

ingress:
  enabled: false
  # Also the default of the setting public_url, from which webhook URLs are built.
  host: ""
  className: ""
  # The Secret with the Ingress's certificate. Leave it empty if the controller provides one.
  tlsSecret: ""
  annotations: {}

monitoring:
  # The labels must match the selectors of your Prometheus and Grafana.
  serviceMonitor:
    enabled: false
    interval: 15s
    labels: {}
  # The rules and the dashboard cover all clusters in a Prometheus, so enable them in one release only.
  prometheusRule:
    enabled: false
    labels: {}
  dashboard:
    enabled: false
    labels:
      grafana_dashboard: "1"
    annotations: {}

resources:
  requests:
    cpu: "1"
    memory: 1Gi
  limits:
    memory: 2Gi

probes:
  startup:
    periodSeconds: 2
    timeoutSeconds: 2
    failureThreshold: 300
  liveness:
    periodSeconds: 10
    timeoutSeconds: 5
    failureThreshold: 6
  readiness:
    periodSeconds: 2
    timeoutSeconds: 2
    failureThreshold: 3
  # Whether a new pod stays unready until the cluster's redundancy is restored. Updates and evictions rely on it.
  waitForRedundancy: true

podDisruptionBudget:
  enabled: true
minReadySeconds: 5
# How long a terminating pod keeps serving, so that Services stop routing to it first.
shutdownDelaySeconds: 5
terminationGracePeriodSeconds: 60

serviceAccount:
  create: true
  name: ""
  annotations: {}

# These apply to all pods of the chart, and satisfy the `restricted` Pod Security level.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
nodeSelector: {}
tolerations: []
nodeAffinity: {}
priorityClassName: ""

# These apply to the pods of the Troupe nodes.
podAnnotations: {}
podLabels: {}
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []

fullnameOverride: ""
clusterDomain: cluster.local
# Use "[::]" if pods have IPv6 addresses.
bindAddress: 0.0.0.0
