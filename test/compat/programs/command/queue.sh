#!/bin/sh
# A script holds a key by its token, and jobs queue behind it.
token=$(caddylock acquire deploy --lease 10m)
for n in 1 2 3; do
	caddylock run deploy -- echo "job $n" &
	until caddylock query deploy | grep -q "waiters=$n"; do sleep 0.1; done
done
caddylock run deploy --wait 100ms -- echo ran
echo "impatient: $?"
caddylock keep deploy "$token" --lease 10m && caddylock release deploy "$token"
wait
caddylock release deploy "$token"
echo "second release: $?"

# > impatient: 75
# > job 1
# > job 2
# > job 3
# > second release: 79
