#!/bin/sh
# A job leaves a follow-up in the queue of its own key.
caddylock run job -- sh <<'END'
setsid sh -c 'caddylock run job -- echo second; echo "follow-up: $?" >result' &
until [ -s result ] || caddylock query job | grep -q waiters=1; do sleep 0.1; done
echo first
END
until [ -s result ]; do sleep 0.1; done
cat result

# > first
# > second
# > follow-up: 0
