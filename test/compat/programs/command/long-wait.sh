#!/bin/sh
# Cron mails what a job prints while it waits.
caddylock acquire sync --lease 10m >/dev/null
echo "notices: $(caddylock run sync --wait 9s -- true 2>&1 | grep -c ': waiting for')"

# > notices: 1
