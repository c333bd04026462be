# Turns on every optional part of the chart.
image:
  repository: registry.example.com:5000/caddylock
  digest: sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
imagePullSecrets: [{name: registry}]
secret: {existingSecret: own-secret, keys: [old, new]}
tls: {enabled: true, existingSecret: own-tls, clientAuth: require_and_verify}
config:
  lock: |
    replication sync
    max_lease 1h
  access: |
    allow query *
    allow acquire hello {env.PREFIX}*
  global: grace_period 3s
  sites: |
    http://localhost:8080 {
      bind 127.0.0.1
      lock_status
    }
extraEnv: [{name: PREFIX, value: jobs/}]
extraVolumes: [{name: audit, emptyDir: {}}]
extraVolumeMounts: [{name: audit, mountPath: /audit}]
persistence: {storageClass: fast}
service:
  annotations: {team: platform}
metrics:
  port: 9999
  podMonitor: {enabled: true, labels: {release: prometheus}}
  prometheusRule: {enabled: true, labels: {release: prometheus}, disabledAlerts: [CaddyLockDenies]}
networkPolicy:
  clients: [{namespaceSelector: {}}]
  extraIngress: [{ports: [{port: 8080}]}]
  extraEgress: [{ports: [{port: 514}]}]
nodeSelector: {kubernetes.io/os: linux}
nodeAffinity:
  requiredDuringSchedulingIgnoredDuringExecution:
    nodeSelectorTerms: [{matchExpressions: [{key: spot, operator: DoesNotExist}]}]
tolerations: [{key: dedicated, operator: Exists}]
topologySpreadConstraints:
  - {maxSkew: 1, topologyKey: topology.kubernetes.io/zone, whenUnsatisfiable: ScheduleAnyway}
priorityClassName: important
podLabels: {team: platform}
podAnnotations: {team: platform}
statefulSetAnnotations: {team: platform}
