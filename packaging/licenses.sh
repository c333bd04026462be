#!/bin/sh
# Reports the licenses of all dependencies of ./caddy. Needs Go.
#
#	packaging/licenses.sh > packaging/licenses.csv   lists them
#	packaging/licenses.sh DIR                        copies their texts, which must be
#	                                                 distributed with the binary, to DIR
set -eu

# These licenses allow distribution together with Apache-2.0 code. Any other license fails the
# script. Read a license before you add it here.
ALLOWED='Apache-2.0 BSD-2-Clause BSD-3-Clause CC0-1.0 MIT OFL-1.1'

tools=$(mktemp -d)
trap 'rm -rf "$tools"' EXIT INT TERM

# list prints one line per library: its name, its license and the path of the license file.
list() (
	cd "$(dirname "$0")/.."
	GOBIN="$tools" go -C .ci/tools install github.com/google/go-licenses/v2
	printf '{{range .}}{{.Name}},{{.LicenseName}},{{.LicensePath}}\n{{end}}' >"$tools/template"
	# The tool finds the standard library by GOROOT. The build tags match xcaddy's.
	GOROOT=$(go env GOROOT) GOFLAGS='-tags=nobadger,nomysql,nopgx' "$tools/go-licenses" report \
		--template "$tools/template" . github.com/caddyserver/caddy/v2/modules/standard 2>"$tools/log" ||
		{ cat "$tools/log" >&2 && exit 1; }
)

list >"$tools/list"
LC_ALL=C sort -u "$tools/list" | while IFS=, read -r name license file; do
	case " $ALLOWED " in
	*" $license "*) ;;
	*) echo "licenses.sh: $name has the license $license, which is not in ALLOWED" >&2 && exit 1 ;;
	esac
	if [ $# = 0 ]; then
		echo "$name,$license"
	else
		mkdir -p "$1/$name"
		find "$(dirname "$file")" -maxdepth 1 \( -path "$file" -o -name 'NOTICE*' \) -exec cp -f {} "$1/$name" \;
	fi
done
