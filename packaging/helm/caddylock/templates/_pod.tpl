{{/* The parts that the servers share with the pod of "helm test". */}}

{{- define "caddylock.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- range $field, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ toYaml (dict $field $value) }}
{{- end }}
{{- end }}
{{- end }}

{{- define "caddylock.container" -}}
{{ with .Values.image -}}
{{/* toJson keeps a numeric tag, such as a date, out of exponent notation. */ -}}
image: "{{ .repository }}{{ if .digest }}@{{ .digest }}{{ else }}:{{ toJson .tag | trimAll "\"" }}{{ end }}"
imagePullPolicy: {{ .pullPolicy }}
{{- end }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext: {{- toYaml .Values.securityContext | nindent 2 }}
{{- end }}

{{- define "caddylock.tlsEnv" -}}
- {name: LOCK_TLS_CA, value: /etc/caddylock/tls/ca.crt}
{{- if ne .Values.tls.clientAuth "none" }}
- {name: LOCK_TLS_CERT, value: /etc/caddylock/tls/tls.crt}
- {name: LOCK_TLS_KEY, value: /etc/caddylock/tls/tls.key}
{{- end }}
{{- end }}

{{/* Listing the keys makes Kubernetes name a missing one in the pod's events. */}}
{{- define "caddylock.tlsVolume" -}}
- name: tls
  secret:
    secretName: {{ quote .Values.tls.existingSecret }}
    items:
      - {key: ca.crt, path: ca.crt}
      - {key: tls.crt, path: tls.crt}
      - {key: tls.key, path: tls.key}
{{- end }}
