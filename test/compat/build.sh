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

# Release 0.1 has the package at another path.
package=./test/clustertest
git -C ../.. cat-file -e "$commit:$package" 2>/dev/null || package=./caddymodule/clustertest

# replace FILE writes standard input to a file of that package, without disturbing another build.
replace() {
	cat >"$next"
	mv "$next" "$source/$package/$1"
}

if [ ! -f "$source/go.mod" ]; then
	mkdir -p "$next/$commit"
	git -C ../.. archive -o "$next/source.tar" "$commit"
	tar -x -f "$next/source.tar" -C "$next/$commit"
	mv "$next/$commit" build 2>/dev/null || [ -f "$source/go.mod" ]
	rm -r "$next"
fi
replace compat_test.go <testdata/callers_test.go
# Releases 0.1 and 0.2 wait for three times as many grants as the current callers.
git -C ../.. show "$commit:$package/callers.go" | sed -E 's/^(const enough[A-Za-z]*) = 100$/\1 = 32/' | replace callers.go

# Go skips the linker if the output is up to date.
[ ! -f "$source/caddy.test" ] || cp "$source/caddy.test" "$next"
go -C "$source" test -c -vet=off -buildvcs=false -ldflags='-s -w' -o "$next" "$package"
mv -f "$next" "$source/caddy.test"
echo "$source"
