#!/bin/sh
# A service manager stops a job, which cleans up under its lock.
caddylock run job -- sh -c 'trap "caddylock query job | cut -c 1-8; exit 0" TERM; touch begun; while :; do sleep 0.1; done' &
until [ -e begun ]; do sleep 0.1; done
kill $!
wait $!
echo "stopped: $?"
caddylock query job

# > job held
# > stopped: 0
# > job free
