#!/bin/sh
# A launcher dies before its worker, which has a session of its own.
caddylock run gpu -- sh <<'END'
setsid -f sh -c 'touch begun; sleep 2; echo worker >>order'
until [ -e begun ]; do sleep 0.1; done
kill -KILL $$
END
echo "launcher: $?"
caddylock run gpu -- sh -c 'echo next >>order'
until grep -q worker order; do sleep 0.1; done
cat order

# > launcher: 137
# > worker
# > next
