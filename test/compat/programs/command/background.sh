#!/bin/sh
# A job exits before its background work, which finishes in time, or does not.
caddylock run job -- sh -c '(sleep 0.2; echo finished) &'
echo "in time: $?"
caddylock run job --grace 100ms -- sh -c '(sleep 60; echo copied) &'
echo "terminated: $?"
caddylock run job --at-most 2s -- sh -c '(sleep 60; echo copied) &'
echo "too long: $?"
caddylock run job --grace 100ms -- sh -c 'sleep 60 & exit 3'
echo "failed: $?"

# > finished
# > in time: 0
# > terminated: 70
# > too long: 124
# > failed: 3
