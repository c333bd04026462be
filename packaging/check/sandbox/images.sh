#!/usr/bin/env bash
# Builds both images of packaging/Dockerfile with buildah, as DIR/caddylock.tar and
# DIR/caddylock-client.tar. It pulls nothing: stand-ins from this machine's files replace the three
# base images. The build has no network, so run ./xcaddy.sh first to fill Go's module cache.
#
#	images.sh DIR amd64|arm64
set -euo pipefail
repository=$(cd "$(dirname "$0")/../../.." && pwd)
# shellcheck source=packaging/check/sandbox/sandbox.sh
. "$repository/packaging/check/sandbox/sandbox.sh"

# The sandbox lacks the user's settings, so ask Go for its folders before entering.
if [ $# = 2 ]; then
	# shellcheck source=packaging/toolchain.sh
	. "$repository/packaging/toolchain.sh"
	prefer_pinned_go
	mapfile -t folders < <(go env GOROOT GOMODCACHE GOCACHE)
	set -- "$@" "${folders[@]}"
fi
enter_sandbox "$@"
output=$1 arch=$2 goroot=$3 modules=$4 cache=$5

build() { buildah build --pull-never --format docker "$@"; }

# stand_in NAME FLAG… builds the base image of the Dockerfile that has NAME in its name. It consists
# of the folder $HOME/NAME and the instructions on standard input.
stand_in() {
	local image
	image=$(grep '^FROM ' "$repository/packaging/Dockerfile" | grep -o "[^ ]*$1[^ ]*")
	cat <(printf 'FROM scratch\nCOPY . /\n') - >"$HOME/Containerfile"
	build --quiet --file "$HOME/Containerfile" --tag "$image" "${@:2}" "$HOME/$1" >/dev/null
}

# The build mounts this machine's /usr and Go into this image.
mkdir -p "$HOME"/golang/{usr,tmp,root}
for dir in bin lib lib64; do ln -s "usr/$dir" "$HOME/golang/$dir"; done
stand_in golang <<-END
	ENV PATH=/host/go/bin:/usr/bin HOME=/root GOTOOLCHAIN=local GOCACHE=/host/cache GOMODCACHE=/host/modules
	ENV GOPROXY=file:///host/modules/cache/download GOSUMDB=off
END

mkdir -p "$HOME/alpine/bin"
busybox=$(command -v busybox)
cp "$busybox" "$HOME/alpine/bin"
# A static busybox lists no libraries.
mapfile -t libraries < <(ldd "$busybox" 2>/dev/null | grep -o '/[^ ]*')
for library in "${libraries[@]}"; do install -D "$library" "$HOME/alpine$library"; done
for program in sh cp echo sleep; do ln -s busybox "$HOME/alpine/bin/$program"; done
stand_in alpine --platform "linux/$arch" <<<'ENV PATH=/usr/bin:/bin'

mkdir -p "$HOME/distroless/etc"
echo 'nonroot:x:65532:65532::/home/nonroot:/sbin/nologin' >"$HOME/distroless/etc/passwd"
echo 'nonroot:x:65532:' >"$HOME/distroless/etc/group"
stand_in distroless --platform "linux/$arch" <<-END
	ENV PATH=/usr/bin
	USER 65532
END

# Spell out the platform that Docker gives each base image. The buildah of Debian 12 does not know
# BUILDPLATFORM in a FROM line, and keeps the platform of one stage for the next.
sed -E "s|[$]BUILDPLATFORM|linux/amd64|; s|^FROM ([^ ]*:)|FROM --platform=linux/$arch \1|" \
	"$repository/packaging/Dockerfile" >"$HOME/Dockerfile"

# build_image NAME FLAG… builds an image, and checks the architecture of its programs.
build_image() {
	local name=localhost/$1:local root program
	build --layers --platform "linux/$arch" --network host --file "$HOME/Dockerfile" --tag "$name" \
		--volume /usr:/usr:ro --volume "$goroot:/host/go:ro" --volume "$modules:/host/modules" --volume "$cache:/host/cache" \
		--build-arg TOOLCHAIN=local --ignorefile "$repository/packaging/Dockerfile.dockerignore" "${@:2}" "$repository"
	root=$(buildah mount "$(buildah from --pull-never --platform "linux/$arch" "$name")")
	for program in "$root"/usr/bin/*; do
		if [[ $("$goroot/bin/go" version -m "$program") != *GOARCH=$arch* ]]; then
			echo "$0: ${program#"$root"} in $name is not built for $arch" >&2
			return 1
		fi
	done
	rm -f "$output/$1.tar"
	buildah push --quiet "$name" "docker-archive:$output/$1.tar:$name"
}

mkdir -p "$output"
build_image caddylock
build_image caddylock-client --target client
