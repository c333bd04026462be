#!/usr/bin/env bash
# Builds the packages, tarballs, SBOMs and checksums of the last commit, and replaces dist/ with
# them. The same commit and Go release give the same bytes. Runs on Linux, and needs Go, git, GNU tar,
# gzip, xz and ar.
#
#	packaging/release.sh               builds for all targets
#	packaging/release.sh linux/amd64   builds for the named targets
#
# GoReleaser would not do. Its free edition cannot take a server that xcaddy has built, and its .deb has
# about 23 MB where the tests allow 20.
set -euo pipefail

TARGETS=(linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64)
CLIENT=./client/cmd/caddylock
TAGS=nobadger,nomysql,nopgx

say() { echo "release.sh: $*" >&2; }
fail() { say "$@" && exit 1; }

check_arguments() {
	local target usage="usage: packaging/release.sh [TARGET…], with targets from: ${TARGETS[*]}"
	for target; do
		[[ $target != -h && $target != --help ]] || { echo "$usage" && exit; }
		[[ " ${TARGETS[*]} " == *" $target "* ]] || fail "unknown target '$target'; $usage"
	done
}

check_machine() {
	local program
	[ "$(uname)" = Linux ] || fail "releases are built on Linux; ./xcaddy.sh builds the server on this system"
	for program in go git tar gzip xz ar; do
		command -v "$program" >/dev/null || fail "$program is not installed; see docs/start/install.md for the prerequisites"
	done
	[ -e "$repository/.git" ] || fail "$repository is not a git clone, so it has no version"
	[ -z "$(git -C "$repository" status --porcelain)" ] || say "warning: uncommitted changes are left out"
}

# pin_environment overrides the settings of this machine that would change the result, except the
# user's choice of a Go release.
pin_environment() {
	# shellcheck source=packaging/toolchain.sh
	. packaging/toolchain.sh
	prefer_pinned_go
	check_go
	SOURCE_DATE_EPOCH=$(git log -1 --no-show-signature --format=%ct)
	VERSION=$(packaging/version.sh)
	export SOURCE_DATE_EPOCH VERSION TZ=UTC LC_ALL=C
	export CGO_ENABLED=0 GOFLAGS="-trimpath -tags=$TAGS" GOAMD64=v1 GOARM64=v8.0 GOWORK=off
	unset GOOS GOARCH GOEXPERIMENT GOFIPS140 GZIP TAR_OPTIONS XZ_OPT XZ_DEFAULTS "${!XCADDY_@}"
}

# quietly runs a command, and shows its output only if it fails.
quietly() {
	local output
	output=$("$@" 2>&1) || { echo "$output" >&2 && return 1; }
}

# compile TARGET builds both programs into $work/bin/TARGET, unless they are there.
compile() {
	local -x GOOS=${1%/*} GOARCH=${1#*/}
	local bin=$work/bin/$1 name=github.com/caddyserver/caddy/v2.CustomBinaryName=caddylock-server
	[ ! -d "$bin" ] || return 0
	say "compiling for $1"
	XCADDY_GO_BUILD_FLAGS="-ldflags '-w -s -X $name'" quietly ./xcaddy.sh
	mkdir -p "$bin"
	mv "caddylock$(go env GOEXE)" "$bin"
	mv "caddy$(go env GOEXE)" "$bin/caddylock-server$(go env GOEXE)"
}

# keep_words_whole PAGE… stops man from splitting commands and flags across lines. The register HY
# keeps hyphenation off after an example, and man does not break a line at an escaped hyphen.
keep_words_whole() {
	sed -i -e '1i .nr HY 0' -e '/^\.TH /a .ad l' -e '/^\./!s/\\\?-/\\-/g' "$@"
}

# document writes each program's man pages and shell completion to $work/share/PROGRAM. The programs
# generate them, so this needs a build for this machine.
document() {
	local host program share
	host=linux/$(go env GOHOSTARCH)
	compile "$host"
	go run ./packaging/manual "$work/share/caddylock/man/man1"
	quietly "$work/bin/$host/caddylock-server" manpage --directory "$work/share/caddylock-server/man/man8"
	# Caddy's main page has no summary, which apropos needs.
	sed -i 's/^caddylock-server - *$/caddylock-server - Caddy with the lock server/' "$work"/share/*/man/man8/caddylock-server.8
	for program in caddylock caddylock-server; do
		share=$work/share/$program
		keep_words_whole "$share"/man/*/*
		gzip -9nr "$share/man"
		mkdir -p "$share"/completion/{bash,zsh,fish}
		"$work/bin/$host/$program" completion bash >"$share/completion/bash/$program"
		"$work/bin/$host/$program" completion zsh >"$share/completion/zsh/_$program"
		"$work/bin/$host/$program" completion fish >"$share/completion/fish/$program.fish"
	done
}

# add_program PROGRAM DIR copies a program for $GOOS and $GOARCH to DIR, with its documentation.
add_program() {
	mkdir -p "$2"
	cp -r "$work/bin/$GOOS/$GOARCH/$1$(go env GOEXE)" "$work/share/$1"/* LICENSE "$2"
}

# write_sbom PROGRAM DIR lists the modules of the program in DIR.
write_sbom() {
	quietly "$work/tools/cyclonedx-gomod" bin -json -std -noserial -notimestamp -version "v${VERSION/\~/-}" \
		-output "$work/dist/${2##*/}.cdx.json" "$2/$1$(go env GOEXE)"
}

write_tarball() {
	tar -c -C "${1%/*}" --format=gnu --sort=name --mtime="@$SOURCE_DATE_EPOCH" --mode=u+w,go=rX,a-s \
		--owner=0 --group=0 --numeric-owner "${1##*/}" | gzip -n >"$work/dist/${1##*/}.tar.gz"
}

# compress_deb FILE writes a compressed copy to $work/dist. nfpm's own compressors would make the
# server's package 3 MB larger. One thread gives the same bytes with any number of cores.
compress_deb() {
	ar x "$1"
	xz -5 --threads=1 data.tar
	ar rcD "$work/dist/$1" debian-binary control.tar.gz data.tar.xz
}

# write_packages NAME DIR makes a deb and an rpm of the files in DIR.
write_packages() (
	cp packaging/nfpm/* "$2"
	sed 's|/usr/local/bin/caddy |/usr/bin/caddylock-server |; 1s/To install it.*/To change it, run "systemctl edit caddylock"./' \
		packaging/caddylock.service >"$2/caddylock.service"
	cp packaging/service.caddyfile "$2"
	cd "$2"
	cat common.yaml "$1.yaml" >nfpm.yaml
	find . -exec touch -d "@$SOURCE_DATE_EPOCH" {} +
	NAME=$1 quietly "$work/tools/nfpm" package --packager deb --target .
	compress_deb ./*.deb
	# Among the rpm files, the client's completion belongs to the client alone.
	[ "$1" != caddylock ] || rm completion/{bash/caddylock,zsh/_caddylock,fish/caddylock.fish}
	NAME=$1 quietly "$work/tools/nfpm" package --packager rpm --target "$work/dist"
)

# pack TARGET writes all files of a target to $work/dist.
pack() {
	local -x GOOS=${1%/*} GOARCH=${1#*/}
	local suffix=${VERSION}_${GOOS}_$GOARCH
	local client=$work/caddylock-client_$suffix server=$work/caddylock_$suffix
	say "packing for $1"

	add_program caddylock "$client"
	packaging/licenses.sh "$client/licenses" "$CLIENT"
	write_sbom caddylock "$client"
	write_tarball "$client"

	add_program caddylock "$server"
	add_program caddylock-server "$server"
	sed -e 's|In a clone, "./xcaddy.sh run"|"caddylock-server run"|' \
		-e 's|./caddy reload --config caddyfile.example|caddylock-server reload|' caddyfile.example >"$server/Caddyfile"
	cp packaging/{prometheus-alerts.yml,grafana-dashboard.json} "$server"
	packaging/licenses.sh "$server/licenses"
	write_sbom caddylock-server "$server"
	write_tarball "$server"

	if [ "$GOOS" = linux ]; then
		write_packages caddylock-client "$client"
		write_packages caddylock "$server"
	fi
	rm -r "$client" "$server"
}

repository=$(cd "$(dirname "$0")/.." && pwd)
check_arguments "$@"
[ $# != 0 ] || set -- "${TARGETS[@]}"
check_machine

umask 022
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/dist"
# A fresh clone has no stray files, and no permissions that depend on the user.
quietly git clone --config core.autocrlf=false "$repository" "$work/source"
cd "$work/source"
pin_environment

say "building version $VERSION; the first time takes a few minutes per target"
GOBIN=$work/tools quietly go -C packaging/tools install tool
document
for target; do
	compile "$target"
	pack "$target"
done

cd "$work/dist"
sha256sum -- caddylock* >SHA256SUMS
cd "$repository"
rm -rf dist
mv "$work/dist" dist
ls -1sh dist/*
warn_of_old_go
