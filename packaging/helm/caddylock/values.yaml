# docs/operate/kubernetes.md in the repository has examples, and the steps for changing a running cluster.

# The number of lock servers, from 1 to 16. Each needs its own machine, so use 1 on a laptop.
# Change it here and not with "kubectl scale", because the servers must list each other.
replicas: 3

# What a reply waits for: async, sync or quorum. Empty means async. quorum needs at least 3 replicas
# and persistence.
replication: ""

# How a server records its decisions in its volume: on, fsync or off. Empty means on.
journal: ""

# The image that packaging/Dockerfile builds.
image:
  repository: caddylock
  # Quote a tag such as "0.10", which YAML would read as the number 0.1.
  tag: local
  # "sha256:…" pins the image, and replaces the tag.
  digest: ""
  pullPolicy: IfNotPresent
# Secrets for a private registry, such as [{name: registry}].
imagePullSecrets: []

# The name of the Service and the other objects. The default is the release's name, followed by
# "-caddylock" unless it contains that word.
fullnameOverride: ""

# The secret with which the servers authenticate each other.
secret:
  # The name of your own Secret. Without it, Helm generates one and reuses it in upgrades. Set it
  # for Argo CD and other tools that run "helm template", because they cannot look the Secret up.
  existingSecret: ""
  # The key in that Secret. List two keys while you change the secret.
  keys: [secret]

# TLS for clients and between the servers. Turning it on or off needs a full stop.
tls:
  enabled: false
  # A Secret with tls.crt, tls.key and ca.crt. The certificate must be valid for
  # NAME.NAMESPACE.svc and *.NAME-nodes.NAMESPACE.svc.
  existingSecret: ""
  # Whether clients need a certificate from ca.crt: none, verify_if_given or require_and_verify.
  # With the last two, the servers' certificate needs the usage "client auth" too.
  clientAuth: none

# Parts of the Caddyfile. A change restarts the servers one at a time.
config:
  # How long a restarted server stays a standby. It has a new IP address, and the clients' DNS may
  # lag behind.
  failbackDelay: 30s
  # More lines for the "lock" block, such as "max_lease 1h".
  lock: ""
  # The contents of the "access" block. Without rules, every client may use every key.
  # Clients with an access token need tls.enabled, or LOCK_TLS=false.
  access: ""
  # More global options of Caddy, such as a "log" block.
  global: ""
  # More sites, such as the status page. The chart turns Caddy's automatic HTTPS off.
  sites: ""

# Variables and files that the configuration refers to, in the format of a pod.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

# A volume for each server, which keeps its journal, the saved locks and the token generation.
# Kubernetes does not allow changing these values in an existing StatefulSet.
# Without a volume, the journal survives a restart of the container, but not the deletion of its pod.
# So let running jobs finish before you stop all pods.
persistence:
  enabled: true
  size: 1Gi
  # Empty selects the cluster's default class.
  storageClass: ""

# The server fits its number of keys to the memory limit. There is no CPU limit, because a
# throttled server delays grants and heartbeats.
resources:
  requests:
    cpu: 100m
    memory: 512Mi
  limits:
    memory: 512Mi

# The Service that clients dial.
service:
  annotations: {}

metrics:
  # Serves /metrics on its own port, without TLS.
  enabled: true
  port: 9180
  # The next two objects need the Prometheus Operator. Give them the labels that your Prometheus
  # selects, such as {release: kube-prometheus-stack}. The job is named NAMESPACE/NAME.
  podMonitor:
    enabled: false
    labels: {}
    interval: 15s
  # The rules of packaging/prometheus-alerts.yml, limited to this release.
  prometheusRule:
    enabled: false
    labels: {}
    # Alerts to leave out, such as [CaddyLockLongWait].
    disabledAlerts: []

networkPolicy:
  enabled: true
  # The pods that may take locks, in the format of a NetworkPolicy's "from". The default is every
  # pod in the release's namespace. An empty list admits no client.
  clients:
    - podSelector: {}
    # - namespaceSelector:
    #     matchLabels: {kubernetes.io/metadata.name: billing}
  # The pods that may read the metrics. The default is Prometheus in any namespace.
  scrapers:
    - namespaceSelector: {}
      podSelector:
        matchExpressions:
          - {key: app.kubernetes.io/name, operator: In, values: [prometheus, prometheus-agent]}
  # More rules. By default, the servers may connect only to each other and to DNS.
  extraIngress: []
  extraEgress: []

# Lets Kubernetes evict only one server at a time. A single server has no budget.
podDisruptionBudget:
  enabled: true

antiAffinity:
  # With false, servers may share a machine if there are too few. They then fail together.
  required: true
  # Use topology.kubernetes.io/zone for one server per zone.
  topologyKey: kubernetes.io/hostname

# Scheduling, in the format of a pod. A constraint without a labelSelector selects the servers.
nodeSelector: {}
nodeAffinity: {}
tolerations: []
topologySpreadConstraints: []
priorityClassName: ""

# Metadata for other tools.
podLabels: {}
podAnnotations: {}
statefulSetAnnotations: {}

# How long a restarted server must be in sync before an update replaces the next one, so that the
# clients' DNS learns its new address. Kubernetes up to 1.33 ignores that, so there the readiness probe
# starts this much later. The Service sends the pod no clients meanwhile, so a single server needs 0.
minReadySeconds: 15
# A stopping server waits up to half of this time until the others can serve without it.
terminationGracePeriodSeconds: 60
# Kubernetes up to 1.36 updates a healthy server while another is down, so Helm rejects an upgrade
# then. Set this for one upgrade if that upgrade is the repair.
upgradeWhileDegraded: false

# The timing of the probes.
probes:
  startup: {periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 150}
  liveness: {periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
  readiness: {periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 2}

# These meet the Pod Security Standard "restricted". If your platform assigns the IDs, as OpenShift
# does, set all three to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities:
    drop: [ALL]
