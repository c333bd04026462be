#!/bin/sh
# A script under a lock calls scripts that take locks.
caddylock run a -- caddylock run b -- printenv LOCK_KEY
caddylock run a --shared -- caddylock run a --shared -- echo reader
caddylock run a -- caddylock run a --try -- echo ran
echo "same key: $?"

# > b
# > reader
# > same key: 75
