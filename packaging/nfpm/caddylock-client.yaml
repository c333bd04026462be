# Continues common.yaml.
description: |-
  command-line client for the caddylock lock server
  The caddylock command runs a program under a lock, so that cron jobs and
  scripts on different machines do not run at the same time.
conflicts: [caddylock]
recommends: [ca-certificates]
