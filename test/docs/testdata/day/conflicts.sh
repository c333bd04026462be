#!/bin/sh
# A job fails, and others find their key held.
caddylock run billing/report -- sh -c 'exit 3' || echo "exit $?"
# > exit 3

token=$(caddylock acquire billing/report --lease 10m)
for flag in --try --wait=50ms --max-queue=0; do
	caddylock run billing/report "$flag" --quiet -- true || echo "exit $?"
done
# > exit 75
# > exit 75
# > exit 75
caddylock keep billing/report "$token" --lease 10m
caddylock release billing/report "$token"
