#!/bin/sh
# Cron mails what a job prints while it waits.
caddylock acquire sync --lease 10m >/dev/null
echo "notices: $(caddylock run sync --wait 9s -- true 2>&1 | grep -c ': waiting for')"

# Differs from release 0.3: it printed no line during a long wait.
# > notices: 1
