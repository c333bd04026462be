#!/bin/sh
# A script takes the key of the run around it by mistake.
caddylock run a --at-most 10s -- caddylock run a -- echo ran
echo "waiting: $?"
caddylock run a -- caddylock run a --try --conflict-exit-code 0 -- echo ran
echo "skipping: $?"

# Differs from release 0.3: it did not exit with 75 at once inside a run of the same key.
# > waiting: 75
# > skipping: 75
