# A cluster of three lock servers. Give clients every server, with your namespace for NAMESPACE:
#   LOCK_ADDR=caddylock-0.caddylock-nodes.NAMESPACE.svc:7301,caddylock-1.caddylock-nodes.NAMESPACE.svc:7301,caddylock-2.caddylock-nodes.NAMESPACE.svc:7301
# The Service caddylock:7301 works too, but its clients notice a failover later.
# docs/operate/kubernetes.md says what to change in your copy before you apply it.
# packaging/helm/plain-manifest.sh generates this file from the chart.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: caddylock
  labels:
    app: caddylock
spec:
  maxUnavailable: 1
  # A broken pod must not block the maintenance of its machine.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app: caddylock
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: caddylock
  labels:
    app: caddylock
data:
  Caddyfile: |
    {
    	admin unix//run/caddylock/admin.sock
    	persist_config off
    	auto_https off
    	lock {
    		advertise {env.POD_NAME}.caddylock-nodes.{env.NAMESPACE}.svc:7301
    		import /etc/caddylock/live/peers
    		secret {file./etc/caddylock/secret/secret}
    		insecure_peers
    		failback_delay 30s
    	}
    	layer4 {
    		:7301 {
    			route {
    				lock
    			}
    		}
    	}
    }
  peers: |
    peers caddylock-0.caddylock-nodes.{env.NAMESPACE}.svc:7301 caddylock-1.caddylock-nodes.{env.NAMESPACE}.svc:7301 caddylock-2.caddylock-nodes.{env.NAMESPACE}.svc:7301
---
apiVersion: v1
kind: Service
metadata:
  name: caddylock
  labels:
    app: caddylock
spec:
  selector:
    app: caddylock
  ports:
    - {name: lock, port: 7301, targetPort: lock, appProtocol: tcp}
---
apiVersion: v1
kind: Service
metadata:
  name: caddylock-nodes
  labels:
    app: caddylock
spec:
  clusterIP: None
  # The servers must find each other before any of them is ready.
  publishNotReadyAddresses: true
  selector:
    app: caddylock
  ports:
    - {name: lock, port: 7301, targetPort: lock, appProtocol: tcp}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: caddylock
  labels:
    app: caddylock
spec:
  serviceName: caddylock-nodes
  replicas: 3
  # After a full stop, any of the pods may have the saved locks. A new quorum needs all of them.
  podManagementPolicy: Parallel
  minReadySeconds: 15
  selector:
    matchLabels:
      app: caddylock
  template:
    metadata:
      labels:
        app: caddylock
      annotations:
        checksum/config: "a0fc314ceb7a5332e2d63970c40a266aca15be97446cb25ba009d016d7963e8b"
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      terminationGracePeriodSeconds: 60
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                labelSelector:
                  matchLabels:
                    app: caddylock
                topologyKey: kubernetes.io/hostname
      containers:
        - name: caddylock
          image: "registry.example.com/caddylock:1"
          imagePullPolicy: IfNotPresent
          terminationMessagePolicy: FallbackToLogsOnError
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
              - ALL
            readOnlyRootFilesystem: true
          # --watch reloads the peers list. A rolling update could not add a server, because it
          # waits for the new pod, and that is not ready until the old ones list it.
          args: [run, --config, /etc/caddy/Caddyfile, --adapter, caddyfile, --watch]
          env:
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: LOCK_ADDR
              value: $(POD_NAME).caddylock-nodes.$(NAMESPACE).svc:7301
          ports:
            - {name: lock, containerPort: 7301}
          # This probe dials the pod's DNS name, so the pod gets no clients before its peers can
          # find it. Otherwise each pod would become active. The other two do not depend on DNS.
          startupProbe:
            exec:
              command: [caddylock, ping]
            failureThreshold: 150
            periodSeconds: 2
            timeoutSeconds: 5
          # A restart helps a hung server. It does not help one that finds no active server or has
          # too many connections, so those pass this probe.
          livenessProbe:
            exec:
              command: [caddylock, ping, --addr, "127.0.0.1:7301"]
            failureThreshold: 6
            periodSeconds: 10
            timeoutSeconds: 5
          # A standby is ready once it is in sync, and an update waits for that. If only the active
          # server were ready, an update would never finish.
          readinessProbe:
            exec:
              command: [caddylock, ping, --ready, --addr, "127.0.0.1:7301"]
            # Kubernetes up to 1.33 ignores minReadySeconds when it updates parallel pods.
            failureThreshold: 2
            initialDelaySeconds: 15
            periodSeconds: 5
            timeoutSeconds: 5
          # An update may delete this pod while another is down. drain keeps it serving until the
          # others can do without it. A plain stop hands off too, but does not wait long for a
          # standby that is catching up, or for a missing voter.
          lifecycle:
            preStop:
              exec:
                command: [caddylock, drain, --wait, 30s]
          resources:
            limits:
              memory: 1Gi
            requests:
              cpu: 500m
              memory: 256Mi
          volumeMounts:
            # Kubernetes does not update a subPath, so other changes wait for the rolling update.
            - {name: config, mountPath: /etc/caddy/Caddyfile, subPath: Caddyfile, readOnly: true}
            - {name: config, mountPath: /etc/caddylock/live, readOnly: true}
            - {name: secret, mountPath: /etc/caddylock/secret, readOnly: true}
            - {name: run, mountPath: /run/caddylock}
            - {name: data, mountPath: /data}
      volumes:
        - name: config
          configMap:
            name: caddylock
        - name: secret
          secret:
            secretName: "caddylock"
            items:
              - {key: "secret", path: "secret"}
        - name: run
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 1Gi
