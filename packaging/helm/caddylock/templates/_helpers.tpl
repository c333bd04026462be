{{- define "caddylock.name" -}}
{{ .Values.fullnameOverride | default (ternary .Release.Name (print .Release.Name "-caddylock") (contains "caddylock" .Release.Name)) }}
{{- end }}

{{/* The DNS name that clients dial. */}}
{{- define "caddylock.host" -}}
{{ include "caddylock.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The domain in which each pod has its own DNS name. */}}
{{- define "caddylock.domain" -}}
{{ include "caddylock.name" . }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The addresses of all servers, separated by spaces. */}}
{{- define "caddylock.peers" -}}
{{ range $i := until (int .Values.replicas) }}{{ if $i }} {{ end }}{{ include "caddylock.name" $ }}-{{ $i }}.{{ include "caddylock.domain" $ }}:7301{{ end }}
{{- end }}

{{- define "caddylock.transport" -}}
{{ if .Values.tls.enabled }}tls{{ else }}plaintext{{ end }}
{{- end }}

{{/* Selects the servers and the pod of "helm test". */}}
{{- define "caddylock.releaseLabels" -}}
app.kubernetes.io/name: caddylock
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{- define "caddylock.serverLabels" -}}
{{ include "caddylock.releaseLabels" . }}
app.kubernetes.io/component: server
{{- end }}

{{/* The namespace and labels of an object. More labels may follow. */}}
{{- define "caddylock.metadata" -}}
namespace: {{ quote .Release.Namespace }}
labels:
  {{- include "caddylock.releaseLabels" . | nindent 2 }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
  helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
{{- end }}
