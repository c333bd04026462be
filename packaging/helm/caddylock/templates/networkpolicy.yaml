{{- $policy := .Values.networkPolicy }}
{{- if $policy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "caddylock.name" . }}
  {{- include "caddylock.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "caddylock.serverLabels" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    - ports:
        - {port: 7301, protocol: TCP}
      from:
        - podSelector:
            matchLabels: {{- include "caddylock.releaseLabels" . | nindent 14 }}
        {{- with $policy.clients }}{{ toYaml . | nindent 8 }}{{ end }}
    {{- /* A rule with an empty "from" would admit all sources. */}}
    {{- if and .Values.metrics.enabled $policy.scrapers }}
    - ports:
        - {port: {{ .Values.metrics.port }}, protocol: TCP}
      from: {{- toYaml $policy.scrapers | nindent 8 }}
    {{- end }}
    {{- with $policy.extraIngress }}{{ toYaml . | nindent 4 }}{{ end }}
  egress:
    - ports:
        - {port: 7301, protocol: TCP}
      to:
        - podSelector:
            matchLabels: {{- include "caddylock.serverLabels" . | nindent 14 }}
    # DNS may run in a pod or on the machine. OpenShift serves it on port 5353.
    - ports:
        - {port: 53, protocol: UDP}
        - {port: 53, protocol: TCP}
        - {port: 5353, protocol: UDP}
        - {port: 5353, protocol: TCP}
    {{- with $policy.extraEgress }}{{ toYaml . | nindent 4 }}{{ end }}
{{- end }}
