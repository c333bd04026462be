#!/bin/sh
# Builds the test server and prints its absolute path. Several builds may run at once.
set -eu
cd "$(dirname "$0")"
mkdir -p build
program=$PWD/build/lockserver
next=$program.$$
trap 'rm -f "$next"' EXIT

# Go skips the linker if the output is up to date.
if [ -f "$program" ]; then
	cp "$program" "$next"
fi
go build -buildvcs=false -o "$next" .
mv -f "$next" "$program"
echo "$program"
