# Three workers that compete for one key. The test fills in the addresses of the third.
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
      command: [sh, -c]
      args:
        - |
          job='echo begin $LOCK_TOKEN; sleep 0.2; echo end $LOCK_TOKEN'
          for addr in caddylock:7301 caddylock:7301 ADDRESSES; do
            while :; do LOCK_ADDR=$addr caddylock run load -- sh -c "$job" || echo "failed $?"; done &
          done
          wait
