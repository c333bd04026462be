#!/bin/sh
# Three machines start a job. One runs it, and cron has nothing to mail for the others.
for _ in 1 2 3; do
	caddylock run report --try --at-least 5m --quiet --conflict-exit-code 0 -- echo ran 2>&1 || echo "failed: $?" &
done
wait
caddylock run report --try -- echo ran
echo "by hand: $?"

# > ran
# > by hand: 75
