# shellcheck shell=sh
# Selects the Go release for all scripts, which source this file.

# Releases are built with this Go. .ci/vulnerabilities checks that it has no known vulnerabilities.
PINNED_GO=1.27.5
OLDEST_GO=1.26

# go_setting prints GOTOOLCHAIN, from the environment, from "go env -w" or from the installation.
go_setting() { (cd / && go env GOTOOLCHAIN); }

# go_release prints the Go release in use. Inside a module, Go might first fetch the module's release.
go_release() { (cd / && go env GOVERSION | sed 's/^go//; s/[^0-9.].*//'); }

# is_older succeeds if the first Go release is older than the second.
is_older() {
	[ "$1" != "$2" ] && [ "$(printf '%s\n%s\n' "$1" "$2" | sort -t. -k1,1n -k2,2n -k3,3n | head -n 1)" = "$1" ]
}

# may_switch_go succeeds with Go's default setting. Any other forbids a download, or names a release.
may_switch_go() {
	case $(go_setting) in
	auto | local+auto) return 0 ;;
	*) return 1 ;;
	esac
}

# prefer_pinned_go switches to the pinned Go if the setting allows that, and if Go can fetch it.
# Otherwise it exports the setting, because the xcaddy.sh of an earlier release obeys only the variable.
prefer_pinned_go() {
	if may_switch_go && [ "$(GOTOOLCHAIN=go$PINNED_GO go_release)" = "$PINNED_GO" ]; then
		GOTOOLCHAIN=go$PINNED_GO
	else
		GOTOOLCHAIN=$(go_setting)
	fi
	export GOTOOLCHAIN
}

uses_pinned_go() { [ "$(go_release)" = "$PINNED_GO" ]; }

# go_remedy prints how to get the pinned Go. A Go before 1.21 has no setting, and fetches nothing.
go_remedy() {
	if may_switch_go || [ -z "$(go_setting)" ]; then
		echo "install Go $PINNED_GO from https://go.dev/dl/"
	else
		echo "set GOTOOLCHAIN=auto to get Go $PINNED_GO"
	fi
}

# check_go fails with a message if the Go in use cannot build the project.
check_go() {
	if [ -z "$(go_release)" ]; then
		echo "${0##*/}: the selected Go is unavailable; $(go_remedy)" >&2
		return 1
	fi
	if is_older "$(go_release)" "$OLDEST_GO"; then
		echo "${0##*/}: Go $(go_release) is too old; $(go_remedy)" >&2
		return 1
	fi
}

# warn_of_old_go belongs at the end of a build, whose output would bury the warning.
warn_of_old_go() {
	is_older "$(go_release)" "$PINNED_GO" || return 0
	echo "${0##*/}: warning: Go $(go_release) may have known vulnerabilities; $(go_remedy)" >&2
}
