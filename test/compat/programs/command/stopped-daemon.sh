#!/bin/sh
# A script starts a daemon, and is then stopped.
caddylock run deploy -- sh <<'END' &
setsid sh -c 'echo $$ >pid; exec sleep 60' &
sleep 60
END
until [ -s pid ]; do sleep 0.1; done
kill $!
wait
kill "$(cat pid)" || echo 'the daemon has ended'

# > the daemon has ended
