#!/bin/sh
# A script takes the key of the run around it by mistake.
caddylock run a --at-most 10s -- caddylock run a -- echo ran
echo "waiting: $?"
caddylock run a -- caddylock run a --try --conflict-exit-code 0 -- echo ran
echo "skipping: $?"

# > waiting: 75
# > skipping: 75
