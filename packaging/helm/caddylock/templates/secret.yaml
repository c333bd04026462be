{{- if not .Values.secret.existingSecret }}
{{- $stored := lookup "v1" "Secret" .Release.Namespace (include "caddylock.name" .) }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "caddylock.name" . }}
  {{- include "caddylock.metadata" . | nindent 2 }}
  annotations:
    # Running pods still mount it during a change to secret.existingSecret.
    helm.sh/resource-policy: keep
# "helm template" generates a new value each time. Applying it would lock restarted servers out.
immutable: true
data:
  secret: {{ dig "data" "secret" (randAlphaNum 32 | b64enc) $stored | quote }}
{{- end }}
