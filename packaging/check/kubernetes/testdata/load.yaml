# Three workers that compete for one key through the Service.
apiVersion: v1
kind: Pod
metadata:
  name: load
spec:
  restartPolicy: Never
  terminationGracePeriodSeconds: 1
  securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
  containers:
    - name: load
      image: localhost/caddylock-client:local
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      env: [{name: LOCK_ADDR, value: "caddylock:7301"}]
      command: [sh, -c]
      args:
        - |
          job='echo begin $LOCK_TOKEN; sleep 0.2; echo end $LOCK_TOKEN'
          for worker in 1 2 3; do
            while :; do caddylock run load -- sh -c "$job" || echo "failed $?"; done &
          done
          wait
