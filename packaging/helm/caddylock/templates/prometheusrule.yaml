{{- if .Values.metrics.prometheusRule.enabled }}
{{- $groups := (.Files.Get "prometheus-alerts.yml" | fromYaml).groups | required "The chart's prometheus-alerts.yml has no rules. If your checkout lacks symbolic links, replace it with packaging/prometheus-alerts.yml." }}
{{- $withJob := printf "${0}{job=\"%s/%s\"}" .Release.Namespace (include "caddylock.name" .) }}
{{- $toDisable := .Values.metrics.prometheusRule.disabledAlerts | default list }}
{{- range $group := $groups }}
  {{- $rules := list }}
  {{- range .rules }}
    {{- if has .alert $toDisable }}
      {{- $toDisable = without $toDisable .alert }}
    {{- else }}
      {{- /* Alertmanager routes by namespace, and the sums in the rules drop that label. */}}
      {{- $_ := set .labels "namespace" $.Release.Namespace }}
      {{- $rules = append $rules (set . "expr" (regexReplaceAll "caddy_lock_\\w+" .expr $withJob | replace "}{" ",")) }}
    {{- end }}
  {{- end }}
  {{- $_ := set $group "rules" $rules }}
{{- end }}
{{- range $toDisable }}
  {{- fail (printf "metrics.prometheusRule.disabledAlerts lists %s, but prometheus-alerts.yml has no such alert." .) }}
{{- end }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "caddylock.name" . }}
  {{- include "caddylock.metadata" . | nindent 2 }}
    {{- with .Values.metrics.prometheusRule.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  groups: {{- toYaml $groups | nindent 4 }}
{{- end }}
