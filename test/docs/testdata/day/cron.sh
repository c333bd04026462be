#!/bin/sh
# Two hosts start a monitored job, and it runs once.
program nightly-sync 'echo synced'
# recipe use/schedules.md 0 3 * * *
# recipe use/schedules.md 0 3 * * *
# > synced

# Another monitored job takes its key with acquire, and lets the lease run out.
caddylock acquire billing/by-acquire --try --lease 1s >/dev/null
await free caddylock query billing/by-acquire
healthy
