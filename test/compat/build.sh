#!/bin/sh
# Unpacks a commit into build/, compiles its program as caddy.test, and prints the directory. The
# directory stays, because Go's build cache knows packages by their paths. Several builds may run at
# once.
#
#	build.sh COMMIT
set -eu
cd "$(dirname "$0")"
commit=${1:?usage: build.sh COMMIT}
source=$PWD/build/$commit
next=$source.$$
trap 'rm -rf "$next"' EXIT

package=./test/clustertest

if [ ! -f "$source/go.mod" ]; then
	mkdir -p "$next/$commit"
	git -C ../.. archive -o "$next/source.tar" "$commit"
	tar -x -f "$next/source.tar" -C "$next/$commit"
	mv "$next/$commit" build 2>/dev/null || [ -f "$source/go.mod" ]
	rm -r "$next"
fi
# The rename keeps another build from reading half a file.
cp testdata/callers_test.go "$next"
mv "$next" "$source/$package/compat_test.go"

# Go skips the linker if the output is up to date.
[ ! -f "$source/caddy.test" ] || cp "$source/caddy.test" "$next"
go -C "$source" test -c -vet=off -buildvcs=false -ldflags='-s -w' -o "$next" "$package"
mv -f "$next" "$source/caddy.test"
echo "$source"
