apiVersion: v1
kind: Service
metadata:
  name: {{ include "caddylock.name" . }}
  {{- include "caddylock.metadata" . | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  selector: {{- include "caddylock.serverLabels" . | nindent 4 }}
  ports:
    - {name: lock, port: 7301, targetPort: lock, appProtocol: tcp}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "caddylock.name" . }}-nodes
  {{- include "caddylock.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  # The servers must find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector: {{- include "caddylock.serverLabels" . | nindent 4 }}
  ports:
    - {name: lock, port: 7301, targetPort: lock, appProtocol: tcp}
