#!/bin/sh
# Readers and a writer, a semaphore, and two keys.
# recipe use/shared-locks.md --shared
# > .* held by backup .*
# > refused with 75
# > writing
# recipe use/shared-locks.md --limit
# > encoding [a-d]
# > encoding [a-d]
# > encoding [a-d]
# > encoding [a-d]
# recipe use/shared-locks.md --and
# > billing/bob has \d+, billing/alice has \d+
