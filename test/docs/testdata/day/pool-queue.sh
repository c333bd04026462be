#!/bin/sh
# One job runs, a job for both members waits, and a third queues behind it. A member idles meanwhile.
pool='billing/db/{0..1}'
mkfifo started finish
caddylock run --any "$pool" -- sh -c ': >started; cat finish' &
cat started
caddylock run --any "$pool" --take 2 -- echo large &
await 'db/.* 1 waiting' caddylock pools
caddylock run --any "$pool" -- echo small &

await pool-idle operator status --json
healthy || true
echo first >finish
wait
# > first
# > large
# > small
