# A job that runs under a lock, in an image that does not contain caddylock. It expects the release
# "caddylock" in its own namespace. Replace both images and the job's args.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: report
spec:
  schedule: "*/5 * * * *"
  jobTemplate:
    spec:
      backoffLimit: 2
      template:
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            seccompProfile:
              type: RuntimeDefault
          initContainers:
            # The binary is static, so it runs in any Linux image.
            - name: caddylock
              image: caddylock-client:local
              command: [cp, /usr/bin/caddylock, /tools/]
              volumeMounts: &tools
                - name: tools
                  mountPath: /tools
              securityContext: &restricted
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
          containers:
            - name: report
              image: debian:13-slim
              command: [/tools/caddylock, run, reports, --wait, 1m, --]
              args: [sh, -c, 'echo "holding $LOCK_KEY with token $LOCK_TOKEN"']
              env:
                - name: LOCK_ADDR
                  value: caddylock:7301
              volumeMounts: *tools
              securityContext: *restricted
          volumes:
            - name: tools
              emptyDir: {}
