#!/bin/sh
# A job starts a server that keeps its streams, as pg_ctl does, and then its ssh fails.
caddylock run deploy --at-most 5s -- sh <<'END'
setsid -f sh -c 'echo $$ >pid; exec sleep 60'
until [ -s pid ]; do sleep 0.1; done
exit 255
END
echo "$?: $(kill "$(cat pid)" && echo lives)"

# > 255: lives
