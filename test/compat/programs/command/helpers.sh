#!/bin/sh
# A job leaves a helper that never finishes.
for code in 0 3; do
	caddylock run job --grace 100ms --stop-helpers -- sh -c "tail -f /dev/null & exit $code"
	echo "job: $?"
done

# > job: 0
# > job: 3
