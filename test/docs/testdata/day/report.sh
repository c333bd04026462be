#!/bin/sh
# A report from cron reads the history of a key without records, and gets no hints.
caddylock history billing/never-used --json >history.json 2>remarks
grep -E 'nothing is recorded|monitor|LOCK_ADDR' remarks
# > caddylock history: nothing is recorded.*
