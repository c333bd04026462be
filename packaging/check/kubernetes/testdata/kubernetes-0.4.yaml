# packaging/kubernetes.yaml of release 0.4.
apiVersion: v1
kind: Service
metadata:
  name: caddylock
spec:
  selector:
    app: caddylock
  ports:
    - name: lock
      port: 7301
      targetPort: lock
---
# Gives the nodes their DNS names: caddylock-0.caddylock-nodes and so on. The names must resolve
# before a node is ready, so that starting nodes find each other.
apiVersion: v1
kind: Service
metadata:
  name: caddylock-nodes
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    app: caddylock
  ports:
    - name: lock
      port: 7301
      targetPort: lock
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: caddylock
data:
  Caddyfile: |
    {
    	lock {
    		advertise {env.NODE}.caddylock-nodes.{env.NAMESPACE}.svc:7301
    		peers caddylock-0.caddylock-nodes.{env.NAMESPACE}.svc:7301 caddylock-1.caddylock-nodes.{env.NAMESPACE}.svc:7301 caddylock-2.caddylock-nodes.{env.NAMESPACE}.svc:7301
    		secret {env.LOCK_SECRET}
    		insecure_peers

    		# A restarted pod has a new IP address, and DNS may lag behind.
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
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: caddylock
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app: caddylock
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: caddylock
spec:
  serviceName: caddylock-nodes
  replicas: 3
  # Start all pods at once. After a full stop, the node that stopped last has the saved locks, and
  # that may be any of them.
  podManagementPolicy: Parallel
  # The pause between two nodes in an update. Kubernetes up to 1.33 ignores it.
  minReadySeconds: 15
  selector:
    matchLabels:
      app: caddylock
  template:
    metadata:
      labels:
        app: caddylock
    spec:
      terminationGracePeriodSeconds: 60
      # The lock server does not use the Kubernetes API.
      automountServiceAccountToken: false
      enableServiceLinks: false
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app: caddylock
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: caddylock
          image: registry.example.com/caddylock:1
          env:
            - name: NODE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            - name: LOCK_SECRET
              valueFrom:
                secretKeyRef:
                  name: caddylock
                  key: secret
          ports:
            - name: lock
              containerPort: 7301
          # Restart a process that does not answer.
          livenessProbe:
            exec:
              command: [caddylock, ping]
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          # A node is ready if it is active, or a standby in sync.
          readinessProbe:
            exec:
              command: [caddylock, ping, --ready]
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          # An active node waits until a standby is in sync, and hands off.
          lifecycle:
            preStop:
              exec:
                command: [caddylock, drain]
          resources:
            requests:
              cpu: 500m
              memory: 256Mi
            limits:
              memory: 1Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: config
              mountPath: /etc/caddy
            - name: data
              mountPath: /data
      volumes:
        - name: config
          configMap:
            name: caddylock
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 1Gi
