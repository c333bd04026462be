#!/bin/sh
# A leader and a second candidate run until the day ends.
for host in web1 web2; do
	caddylock run billing/scheduler --name "$host" --candidate -- sleep 600 &
done
await waiters=1 caddylock query billing/scheduler
