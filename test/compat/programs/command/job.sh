#!/bin/sh
# A job has its input, its output and its exit code, and leaves the key free.
echo input | caddylock run job -- cat
caddylock run job --and other -- printenv LOCK_KEY LOCK_KEY_2
caddylock run job -- sh -c 'exit 3'
echo "failed: $?"
caddylock run job -- ./missing
echo "missing: $?"
caddylock run job --at-most 200ms -- sleep 60
echo "too long: $?"
caddylock run job -- sh -c '(sleep 0.2; echo background) &'
caddylock query job
caddylock run job --addr unix/no-server -- echo ran
echo "no server: $?"

# > input
# > job
# > other
# > failed: 3
# > missing: 127
# > too long: 124
# > background
# > job free
# > no server: 69
