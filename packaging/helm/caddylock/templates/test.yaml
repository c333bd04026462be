apiVersion: v1
kind: Pod
metadata:
  name: {{ include "caddylock.name" . }}-test
  {{- include "caddylock.metadata" . | nindent 2 }}
    app.kubernetes.io/component: test
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  {{- include "caddylock.pod" . | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: test
      {{- include "caddylock.container" . | nindent 6 }}
      {{- $all := printf "%s:7301 %s" (include "caddylock.host" .) (include "caddylock.peers" .) }}
      {{- $command := list "caddylock" "ping" "--ready" "--addr" $all }}
      {{- /* Access rules may deny every key to this pod. */}}
      {{- if not .Values.config.access }}
      {{- $command = concat (list "caddylock" "run" "helm-test" "--wait=30s" "--unavailable-after=30s" "--") $command }}
      {{- end }}
      command: {{ toJson $command }}
      resources:
        requests: {cpu: 10m, memory: 64Mi}
        limits: {cpu: 500m, memory: 64Mi}
      env:
        - name: LOCK_ADDR
          value: {{ include "caddylock.host" . }}:7301
  {{- if .Values.tls.enabled }}
        {{- include "caddylock.tlsEnv" . | nindent 8 }}
      volumeMounts:
        - {name: tls, mountPath: /etc/caddylock/tls, readOnly: true}
  volumes: {{- include "caddylock.tlsVolume" . | nindent 4 }}
  {{- end }}
