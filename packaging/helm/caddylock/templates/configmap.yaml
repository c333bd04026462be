apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "caddylock.name" . }}
  {{- include "caddylock.metadata" . | nindent 2 }}
data:
  Caddyfile: |
    {{- include "caddylock.caddyfile" . | nindent 4 }}
  peers: |
    peers {{ include "caddylock.peers" . }}
