#!/bin/sh
# A job kills its watchdog, whose sleep stays behind.
caddylock run job --grace 1s -- sh <<'END'
(sleep 60 & touch armed; wait; kill $$) &
until [ -e armed ]; do sleep 0.1; done
kill $!
END
echo "job: $?"

# > job: 0
