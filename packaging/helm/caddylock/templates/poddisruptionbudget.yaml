{{- if and .Values.podDisruptionBudget.enabled (gt (int .Values.replicas) 1) }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "caddylock.name" . }}
  {{- include "caddylock.metadata" . | nindent 2 }}
spec:
  maxUnavailable: 1
  # A broken pod must not block the maintenance of its machine.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {{- include "caddylock.serverLabels" . | nindent 6 }}
{{- end }}
