#!/bin/sh
# Lints the status page's scripts, checks their types against the API's Go types, and runs the test that
# needs no browser. It uses the tools that the TypeScript client pins.
set -eu
cd "$(dirname "$0")"
client=$PWD/../../../client/typescript
PATH=$client/node_modules/.bin:$PATH

"$client/check.sh" install
go run . >api.d.ts
tsc
biome lint --error-on-warnings --colors=off ../page/*.js timeline.test.mjs
node --experimental-detect-module --test-reporter=dot timeline.test.mjs
