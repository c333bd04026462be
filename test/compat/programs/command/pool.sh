#!/bin/sh
# Jobs take the GPUs that are in service.
caddylock acquire gpu/1 --lease 10m >/dev/null
caddylock run --any 'gpu/{0..2}' --take 2 -- printenv LOCK_KEY LOCK_KEY_2
caddylock run --any 'gpu/{0..2}' --take 3 --try -- echo ran
echo "all three: $?"

# > gpu/0
# > gpu/2
# > all three: 75
