# Continues common.yaml.
  - {src: ./caddylock, dst: /usr/bin/caddylock}
  - {src: man/man1/*, dst: /usr/share/man/man1/}
description: |-
  command-line client for the caddylock lock server
  The caddylock command runs a program under a lock, so that cron jobs and
  scripts on different machines do not run at the same time.
# apt would download a recommended package, and fail on a machine without a network.
suggests: [ca-certificates]
overrides:
  deb:
    conflicts: [caddylock]
