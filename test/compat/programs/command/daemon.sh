#!/bin/sh
# A script starts a daemon, and then exits by itself.
for code in 0 1 129 137 143; do
	rm -f pid
	caddylock run deploy --grace 100ms -- sh -s "$code" <<'END'
setsid sh -c 'echo $$ >pid; exec sleep 60' &
until [ -s pid ]; do sleep 0.1; done
exit "$1"
END
	echo "$?: $(kill "$(cat pid)" && echo lives)"
done

# > 0: lives
# > 1: lives
# > 129: lives
# > 137: lives
# > 143: lives
