#!/bin/sh
# Reports the licenses of all dependencies of ./caddy. Needs Go.
#
#	packaging/licenses.sh > packaging/licenses.csv   lists them
#	packaging/licenses.sh DIR                        copies their texts, which must be
#	                                                 distributed with the binary, to DIR
#	packaging/licenses.sh DIR PACKAGE…               does so for other Go packages
set -eu

# These licenses allow distribution together with Apache-2.0 code. Any other license fails the
# script. Read a license before you add it here.
ALLOWED='Apache-2.0 BSD-2-Clause BSD-3-Clause CC0-1.0 MIT OFL-1.1'

# The flags match xcaddy's.
export GOFLAGS='-trimpath -tags=nobadger,nomysql,nopgx'
repository=$(dirname "$0")/..
tools=$(mktemp -d)
trap 'rm -rf "$tools"' EXIT INT TERM

# list prints the name and the license of each library that the packages depend on.
list() {
	cd "$repository"
	GOBIN="$tools" go -C .ci/tools install github.com/google/go-licenses/v2
	printf '{{range .}}{{.Name}},{{.LicenseName}}\n{{end}}' >"$tools/template"
	# The tool finds the standard library by GOROOT.
	GOROOT=$(go env GOROOT) "$tools/go-licenses" report --template "$tools/template" "$@" \
		>"$tools/list" 2>"$tools/log" || { cat "$tools/log" >&2 && exit 1; }
	LC_ALL=C sort -u "$tools/list" | while IFS=, read -r name license; do
		case " $ALLOWED " in
		*" $license "*) echo "$name,$license" ;;
		*) echo "licenses.sh: $name has the license $license, which is not in ALLOWED" >&2 && exit 1 ;;
		esac
	done
}

# directories prints the import path and the directory of each dependency, and of its parents within
# its module. A license in any of them may apply.
directories() {
	go -C "$repository" list -deps -f '{{if .Module}}{{.Module.Path}} {{.ImportPath}} {{.Dir}}{{end}}' "$@" >"$tools/list"
	echo "std $(go -C "$repository" env GOROOT)"
	while read -r module name dir; do
		while echo "$name $dir" && [ "$name" != "$module" ]; do
			name=${name%/*} dir=${dir%/*}
		done
	done <"$tools/list" | sort -u
}

# copy copies the licenses and notices of the packages' dependencies to $target.
copy() {
	directories "$@" >"$tools/directories"
	while read -r name dir; do
		for file in "$dir"/[Ll][Ii][Cc][Ee][Nn][CcSs][Ee]* "$dir"/COPYING* "$dir"/NOTICE* "$dir"/PATENTS*; do
			if [ -f "$file" ] && [ "${file##*.}" != go ]; then
				mkdir -p "$target/$name"
				install -m 644 "$file" "$target/$name"
			fi
		done
	done <"$tools/directories"
}

action=list
[ $# = 0 ] || { action=copy target=$1 && shift; }
[ $# != 0 ] || set -- . github.com/caddyserver/caddy/v2/modules/standard
"$action" "$@"
