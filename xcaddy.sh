#!/bin/sh
# Builds the server (Caddy with the lock plugin) and the caddylock command, from this folder, with
# pinned versions.
#
#   ./xcaddy.sh                builds ./caddy and ./caddylock, for this system
#                              unless GOOS and GOARCH name another one
#   ./xcaddy.sh run [args…]    builds them when needed, then runs caddy with the
#                              arguments given; it serves caddyfile.example
#                              unless they name another configuration
#   ./xcaddy.sh test [args…]   runs "go test" with the arguments given, and reuses
#                              what the build has compiled; it tests all packages
#                              unless they name some
#
# Needs only Go and git. If Go is older than the release in packaging/toolchain.sh, the script fetches
# that release, provided that GOTOOLCHAIN is "auto", which is Go's default. On Windows, run it in Git
# Bash; the programs end in .exe there.
set -eu

CADDY=v2.11.9
CADDY_L4=v0.1.2
XCADDY=v0.4.5
# These are the flags with which that release of xcaddy compiles Caddy.
XCADDY_FLAGS='-trimpath -tags=nobadger,nomysql,nopgx'
MODULE=github.com/caddylock/caddylock

# In Git Bash, only "pwd -W" prints a path that Go and git understand. Other shells reject the option.
here=$(cd "$(dirname "$0")" && { pwd -W 2>/dev/null || pwd; })
# shellcheck source=packaging/toolchain.sh
. "$here/packaging/toolchain.sh"
# Programs that are up to date run without Go.
suffix=$(GOTOOLCHAIN=local go env GOEXE 2>/dev/null || true)
caddy=$here/caddy$suffix
caddylock=$here/caddylock$suffix

fail() {
	echo "xcaddy.sh: $*" >&2
	exit 1
}

# choose_go keeps a Go that is newer than the pinned one.
choose_go() {
	command -v go >/dev/null 2>&1 ||
		fail "Go is not installed. Install Go $PINNED_GO or newer from https://go.dev/dl/ and try again."
	if is_older "$(go_release)" "$PINNED_GO"; then
		prefer_pinned_go
	fi
	check_go || exit 1
}

# up_to_date succeeds if both programs exist and ./caddy, which is built last, is newer than all
# sources.
up_to_date() {
	[ -x "$caddy" ] && [ -x "$caddylock" ] &&
		[ -z "$(find "$here" -newer "$caddy" \
			\( -name '*.go' ! -name '*_test.go' -o -name go.mod -o -name go.sum -o -name xcaddy.sh \
			-o -name toolchain.sh -o -path '*/statuspage/page/*' \) \
			-print | head -n 1)" ]
}

# names_config succeeds if the arguments for "caddy run" select a configuration.
names_config() {
	for arg; do
		case $arg in
		-c | --config | --config=* | -r | --resume) return 0 ;;
		esac
	done
	return 1
}

# is_clean succeeds if this directory is a git checkout without changes.
is_clean() { [ -e "$here/.git" ] && [ -z "$(git -C "$here" status --porcelain 2>&1)" ]; }

# plugin_module prints xcaddy's --with argument. A clean checkout is built as the published module,
# so the binary knows its commit and contains no local paths. A directory with changes or without
# git is built as it is.
plugin_module() {
	if is_clean; then
		echo "$MODULE@$(git -C "$here" rev-parse HEAD)"
	else
		# xcaddy needs a version even for a directory. It never looks up v0.0.0.
		echo "$MODULE@v0.0.0=$here"
	fi
}

# get_module_from_here makes Go fetch the module with git, and points git at this directory.
get_module_from_here() {
	GONOPROXY="$MODULE,$(go env GONOPROXY)"
	GONOSUMDB="$MODULE,$(go env GONOSUMDB)"
	n=${GIT_CONFIG_COUNT:-0}
	export GONOPROXY GONOSUMDB GIT_CONFIG_COUNT=$((n + 1)) \
		"GIT_CONFIG_KEY_$n=url.$here.insteadOf" "GIT_CONFIG_VALUE_$n=https://$MODULE"
}

# build_command builds ./caddylock with the flags that xcaddy uses for ./caddy, and the same version.
# The command speaks only HTTP/1.1, so the tag leaves out the code for HTTP/2.
build_command() {
	if is_clean; then vcs=true; else vcs=false; fi
	(cd "$here" && CGO_ENABLED=${CGO_ENABLED:-0} go build -trimpath -tags nethttpomithttp2 -buildvcs=$vcs -ldflags '-w -s' -o ./ ./client/cmd/caddylock)
}

build() {
	choose_go
	tools=$(mktemp -d)
	trap 'rm -rf "$tools"' EXIT INT TERM
	echo "Building caddylock, and Caddy $CADDY with caddy-l4 $CADDY_L4 and the lock plugin; the first time takes a few minutes." >&2
	build_command || fail "the build of caddylock failed; see the message above"
	# xcaddy itself runs on this machine, even when cross-compiling. With the settings of the other two
	# programs, Go compiles its standard library only once.
	GOOS=$(go env GOHOSTOS) GOARCH=$(go env GOHOSTARCH) GOBIN="$tools" CGO_ENABLED=${CGO_ENABLED:-0} \
		go install -trimpath "github.com/caddyserver/xcaddy/cmd/xcaddy@$XCADDY" ||
		fail "could not install xcaddy $XCADDY; see the message above"
	(get_module_from_here && cd "$here" && "$tools/xcaddy" build "$CADDY" --output "$caddy" \
		--with "github.com/mholt/caddy-l4@$CADDY_L4" \
		--with "$(plugin_module)") ||
		fail "the build failed; see the message above"
	rm -rf "$tools"
	trap - EXIT INT TERM
	echo "Built the server $caddy and the command $caddylock" >&2
	warn_of_old_go
}

# names_packages succeeds if the arguments for "go test" select packages.
names_packages() {
	while [ $# != 0 ]; do
		case $1 in
		-args) return 1 ;;
		-run | -skip | -bench | -list | -coverpkg | -coverprofile | -o) [ $# = 1 ] || shift ;; # A value follows.
		. | .. | ./* | ../* | "$MODULE"*) return 0 ;;
		esac
		shift
	done
	return 1
}

# is_quick succeeds if "go test" with these arguments runs only the quick tests, once. Any flag that is
# not listed here may add work, as -run, -race and -count do.
is_quick() {
	[ -z "${CADDYLOCK_FULL_TESTS-}" ] || return 1
	for arg; do
		case $arg in
		-v | -json | -failfast | -count=1 | -p | -p=*) ;;
		-*) return 1 ;;
		esac
	done
}

# run_tests uses the toolchain and the settings of the build, because Go's cache keeps a package only
# for the same ones. They are in the environment, so that they reach the tests that call Go. Vet is
# off, because it would analyze all of Caddy before the first test.
#
# The timeout applies to each package, without its compilation, and a later argument overrides it. The
# quick tests of a package take less than a minute, so a machine may be ten times as slow.
run_tests() {
	choose_go
	GOFLAGS="$XCADDY_FLAGS $(go env GOFLAGS)"
	export GOFLAGS
	if is_quick "$@"; then timeout=10m; else timeout=1h; fi
	case " $* $GOFLAGS " in
	*' -race '*) timeout=1h ;; # The race detector is slow, and needs cgo.
	*) export CGO_ENABLED="${CGO_ENABLED:-0}" ;;
	esac
	if ! names_packages "$@"; then
		cd "$here"
		set -- ./... "$@"
	fi
	exec go test -vet=off -timeout="$timeout" "$@"
}

case "${1-}" in
"")
	build
	;;
run)
	shift
	up_to_date || build
	names_config "$@" || set -- --config "$here/caddyfile.example" --adapter caddyfile "$@"
	exec "$caddy" run "$@"
	;;
test)
	shift
	run_tests "$@"
	;;
*)
	fail "unknown argument '$1'; use './xcaddy.sh' to build, './xcaddy.sh run [args]' to build and run, or './xcaddy.sh test [args]' to test"
	;;
esac
