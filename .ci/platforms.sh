# shellcheck shell=bash
# The steps of .ci/release for other systems, for containers, and for publishing.
#
# Containers and Wine run in sandboxes without a route out. No image is pulled, because stand-ins
# replace the Dockerfile's base images.

sandbox=$PWD/packaging/check/sandbox
images=${scratch:?}/images

# compile_for TARGET selects the flags of packaging/release.sh, so that all steps share one compilation
# of each target.
compile_for() {
	GOFLAGS="-trimpath -tags=$(sed -n 's/^TAGS=//p' packaging/release.sh) -vet=off"
	export GOFLAGS CGO_ENABLED=0 GOOS=${1%/*} GOARCH=${1#*/}
}

# build_programs DIR builds both programs into DIR. It uses a copy, so ./caddy stays this machine's.
build_programs() {
	mkdir -p "$1"
	git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$1"
	"$1/xcaddy.sh"
}

# need_conda PACKAGE… puts programs from conda-forge on the step's PATH.
need_conda() {
	local prefix
	prefix=$(mktemp -d -p "$scratch")/env
	micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge "$@"
	PATH=$prefix/bin:$PATH
}

# can_isolate succeeds if this machine can run the scripts of packaging/check/sandbox.
can_isolate() {
	[ "$(id -u) $(uname -sm)" = '0 Linux x86_64' ] && command -v apt-get >/dev/null &&
		unshare --net --mount --pid --cgroup --fork true
}

has_conda() { command -v micromamba >/dev/null; }

# need_programs PROGRAM[:PACKAGE]… installs the missing programs, without what they recommend.
need_programs() {
	local pair missing=()
	for pair; do command -v "${pair%:*}" >/dev/null || missing+=("${pair#*:}"); done
	[ ${#missing[@]} = 0 ] || install_packages --no-install-recommends "${missing[@]}"
}

# build_images ARCH fills $images/ARCH, once for all steps of a run.
build_images() {
	[ ! -e "$images/$1/caddylock-client.tar" ] || return 0
	need_programs buildah runc ip:iproute2 busybox:busybox-static /usr/lib/podman/netavark:netavark
	build_caddy
	"$sandbox/images.sh" "$images/$1" "$1"
}

# test_in_sandbox SCRIPT PACKAGE FLAG… runs the tests of a package of packaging/check.
test_in_sandbox() {
	build_images amd64
	go -C packaging/check test -count=1 -v -timeout 40m -exec "'$sandbox/$1' '$images/amd64'" "./$2" "${@:3}"
}

# Vet for other systems. The step "lint" of .ci/run has linux/amd64. Both Macs have the same files and the same
# system calls, and "publishing" builds the programs for each.
step_targets() {
	local target targets
	read -ra targets < <(sed -n 's/^TARGETS=(\(.*\))$/\1/p' packaging/release.sh)
	for target in "${targets[@]}"; do
		[[ $target != linux/amd64 && $target != darwin/amd64 ]] || continue
		echo "-- $target"
		compile_for "$target"
		go vet ./...
		go -C packaging/check vet ./system
	done
}

# overlay_without_linux DIR prints an overlay for Go that selects our files and branches for macOS. It
# writes the changed files into DIR. The dependencies stay as they are, so Go does not compile them again.
# A file NAME_darwin.go calls what only macOS has, so NAME_linux.go stays in its place.
overlay_without_linux() {
	local file replacement separator='' condition='^//go:build |runtime\.GOOS'
	printf '{"Replace": {'
	while read -r file; do
		if [[ $file == *_linux.go && -e ${file%_linux.go}_darwin.go ]]; then
			continue
		elif [[ $file == *_linux.go || $file == *_linux_test.go ]]; then
			replacement='' # Go then ignores the file.
		elif grep -qE "$condition" "$file"; then
			replacement=$1/$file
			mkdir -p "${replacement%/*}"
			sed -E "\#$condition# { s/linux/absent/g; s/darwin/linux/g; }" "$file" >"$replacement"
		else
			continue
		fi
		printf '%s\n"%s": "%s"' "$separator" "$PWD/$file" "$replacement"
		separator=,
	done < <(git ls-files --cached --others --exclude-standard '*.go')
	printf '}}\n'
}

# The quick tests, with the code that other systems compile in place of the code for Linux.
step_other_systems() {
	[ "$(uname)" = Linux ] || return 0 # The step "test" of .ci/run has run that code.
	need ps procps
	overlay_without_linux "$scratch/overlay" >"$scratch/overlay.json"
	use_desktop_settings
	# In GOFLAGS, the overlay also reaches the programs that the tests build.
	CADDYLOCK_FULL_TESTS='' GOFLAGS="$GOFLAGS -overlay=$scratch/overlay.json" ./xcaddy.sh test -count=1
}

# The command and the server under Wine: a lock, a kill, a restart, batch files, and init.
step_windows() {
	can_isolate || { not_checked 'Windows, because Wine needs root on Debian on amd64' && return; }
	need_programs debootstrap ip:iproute2
	timeout 20m "$sandbox/wine.sh" make "$scratch/wine" >"$scratch/wine.log" 2>&1 || { tail -n 20 "$scratch/wine.log" && return 1; }
	compile_for windows/amd64
	build_programs "$scratch/windows"
	go -C packaging/check test -c -o "$scratch/windows" ./system
	go test -c -o "$scratch/windows" ./replication/internal/env
	# Each run starts Wine anew, which is a boot. The second run finds the ID that the first has left.
	for _ in 1 2; do
		"$sandbox/wine.sh" run "$scratch/wine" "$scratch/windows" env.test.exe -test.v -test.run Boot -boots boots.txt
	done
	"$sandbox/wine.sh" run "$scratch/wine" "$scratch/windows" system.test.exe -test.v -test.timeout 15m -programs .
}

step_arm64() {
	need_programs qemu-aarch64:qemu-user
	command -v qemu-aarch64 >/dev/null || { not_checked 'arm64, because qemu-user is not installed' && return; }
	(
		compile_for linux/arm64
		go test -count=1 -timeout 30m -exec qemu-aarch64 ./lockcore/... ./replication/{role,journal,internal/store}
		build_programs "$scratch/arm64"
	)
	go -C packaging/check test -count=1 ./system -args -programs "$scratch/arm64" -emulator qemu-aarch64
}

# The Dockerfile builds for both architectures without an emulator.
step_images() {
	can_isolate || { not_checked 'the images, which need root on Debian on amd64' && return; }
	build_images amd64
	build_images arm64
}

# compose.yaml with podman: the pages, and a lock through a kill, a restart and a new secret.
step_compose() {
	{ can_isolate && has_conda; } || { not_checked 'compose.yaml, which needs micromamba, and root on Debian on amd64' && return; }
	need_programs podman iptables /usr/lib/podman/aardvark-dns:aardvark-dns
	need_conda docker-compose=5.5.1
	test_in_sandbox podman.sh compose
}

# The chart, kubernetes.yaml and the CronJob under a real kubelet: rollouts under load, scaling, lost
# volumes and a renewed certificate.
step_kubernetes() {
	{ can_isolate && has_conda; } || { not_checked 'Kubernetes, which needs micromamba, and root on Debian on amd64' && return; }
	need_programs containerd catatonit iptables conntrack openssl /usr/lib/cni/bridge:containernetworking-plugins
	need_conda kubernetes-server=1.34.3 kubernetes-client=1.34.3 coredns=1.8.4 etcd=3.4.16
	packaging/helm/install-helm.sh "$scratch/bin"
	# The tests mostly wait for probes and for DNS.
	PATH=$scratch/bin:$PATH test_in_sandbox kubernetes.sh kubernetes -parallel 4
}

step_publishing() {
	if has_conda; then
		need_conda actionlint=1.7.12
		actionlint
	else
		not_checked 'the workflows, because actionlint needs micromamba'
	fi
	[ "$(uname)" = Linux ] || { not_checked 'the release, which is built on Linux' && return; }
	need_languages
	need xz xz-utils
	need gpg gnupg
	need gpg-agent
	packaging/publish.sh rehearse
}
