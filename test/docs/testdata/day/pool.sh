#!/bin/sh
# Jobs take one GPU or two, and one of them fails.
program train 'printenv CUDA_VISIBLE_DEVICES'
# recipe use/pools.md --any
# > \d
# recipe use/pools.md --take 2
# > \d,\d
caddylock run --any 'billing/gpu/{0..3}' -- false || echo "exit $?"
# > exit 1
