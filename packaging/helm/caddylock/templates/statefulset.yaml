apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "caddylock.name" . }}
  {{- include "caddylock.metadata" . | nindent 2 }}
  {{- with .Values.statefulSetAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  serviceName: {{ include "caddylock.name" . }}-nodes
  replicas: {{ .Values.replicas }}
  # After a full stop, any of the pods may have the saved locks. A new quorum needs all of them.
  podManagementPolicy: Parallel
  minReadySeconds: {{ int .Values.minReadySeconds }}
  selector:
    matchLabels:
      {{- include "caddylock.serverLabels" . | nindent 6 }}
      # A selector is immutable, so no tool can roll out a mix of servers with and without TLS.
      caddylock/transport: {{ include "caddylock.transport" . }}
  template:
    metadata:
      labels:
        {{- include "caddylock.serverLabels" . | nindent 8 }}
        caddylock/transport: {{ include "caddylock.transport" . }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        checksum/config: {{ include "caddylock.caddyfile" . | sha256sum | quote }}
        {{- with .Values.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      {{- include "caddylock.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      {{- $servers := dict "matchLabels" (include "caddylock.serverLabels" . | fromYaml) }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- range . }}
        {{- set (deepCopy .) "labelSelector" (.labelSelector | default $servers) | list | toYaml | nindent 8 }}
        {{- end }}
      {{- end }}
      affinity:
        {{- with .Values.nodeAffinity }}
        nodeAffinity: {{- toYaml . | nindent 10 }}
        {{- end }}
        {{- $term := dict "topologyKey" .Values.antiAffinity.topologyKey "labelSelector" $servers }}
        podAntiAffinity:
          {{- if .Values.antiAffinity.required }}
          requiredDuringSchedulingIgnoredDuringExecution: {{- toYaml (list $term) | nindent 12 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm: {{- toYaml $term | nindent 16 }}
          {{- end }}
      containers:
        - name: caddylock
          {{- include "caddylock.container" . | nindent 10 }}
          # --watch reloads the peers list. A rolling update could not add a server, because it
          # waits for the new pod, and that is not ready until the old ones list it.
          args: [run, --config, /etc/caddy/Caddyfile, --adapter, caddyfile, --watch]
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: LOCK_ADDR
              value: $(POD_NAME).{{ include "caddylock.domain" . }}:7301
            {{- if .Values.tls.enabled }}
            # Every server answers to this name, so a command in a standby can follow a redirect.
            - name: LOCK_TLS_SERVER_NAME
              value: {{ include "caddylock.host" . }}
            {{- include "caddylock.tlsEnv" . | nindent 12 }}
            {{- end }}
            {{- with .Values.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          ports:
            - {name: lock, containerPort: 7301}
            {{- if .Values.metrics.enabled }}
            - {name: metrics, containerPort: {{ .Values.metrics.port }}}
            {{- end }}
          # This probe dials the pod's DNS name, so the pod gets no clients before its peers can
          # find it. Otherwise each pod would become active. The other two do not depend on DNS.
          startupProbe:
            exec:
              command: [caddylock, ping]
            {{- toYaml .Values.probes.startup | nindent 12 }}
          # A restart helps a hung server. It does not help one that finds no active server or has
          # too many connections, so those pass this probe.
          livenessProbe:
            exec:
              command: [caddylock, ping, --addr, "127.0.0.1:7301"]
            {{- toYaml .Values.probes.liveness | nindent 12 }}
          # A standby is ready once it is in sync, and an update waits for that. If only the active
          # server were ready, an update would never finish.
          readinessProbe:
            exec:
              command: [caddylock, ping, --ready, --addr, "127.0.0.1:7301"]
            {{- $readiness := deepCopy .Values.probes.readiness }}
            {{- if semverCompare "<1.34.0-0" .Capabilities.KubeVersion.Version }}
            # Kubernetes up to 1.33 ignores minReadySeconds when it updates parallel pods.
            {{- $_ := set $readiness "initialDelaySeconds" (max .Values.minReadySeconds ($readiness.initialDelaySeconds | default 0)) }}
            {{- end }}
            {{- toYaml $readiness | nindent 12 }}
          # An update may delete this pod while another is down. drain keeps it serving until the
          # others can do without it. A plain stop hands off too, but does not wait long for a
          # standby that is catching up, or for a missing voter.
          lifecycle:
            preStop:
              exec:
                command: [caddylock, drain, --wait, {{ div .Values.terminationGracePeriodSeconds 2 }}s]
          resources: {{- toYaml .Values.resources | nindent 12 }}
          volumeMounts:
            # Kubernetes does not update a subPath, so other changes wait for the rolling update.
            - {name: config, mountPath: /etc/caddy/Caddyfile, subPath: Caddyfile, readOnly: true}
            - {name: config, mountPath: /etc/caddylock/live, readOnly: true}
            - {name: secret, mountPath: /etc/caddylock/secret, readOnly: true}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /etc/caddylock/tls, readOnly: true}
            {{- end }}
            - {name: run, mountPath: /run/caddylock}
            - {name: data, mountPath: /data}
            {{- with .Values.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          configMap:
            name: {{ include "caddylock.name" . }}
        - name: secret
          secret:
            secretName: {{ .Values.secret.existingSecret | default (include "caddylock.name" .) | quote }}
            items:
              {{- range .Values.secret.keys }}
              - {key: {{ quote . }}, path: {{ quote . }}}
              {{- end }}
        {{- if .Values.tls.enabled }}{{ include "caddylock.tlsVolume" . | nindent 8 }}{{ end }}
        - name: run
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        {{- if not .Values.persistence.enabled }}
        - name: data
          emptyDir: {}
        {{- end }}
        {{- with .Values.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  {{- if .Values.persistence.enabled }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.persistence.storageClass }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.persistence.size }}
  {{- end }}
