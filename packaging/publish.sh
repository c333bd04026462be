#!/usr/bin/env bash
# Publishes the last commit. docs/CONTRIBUTING.md lists the names and secrets that an upload needs.
#
#	packaging/publish.sh rehearse [PART…]   builds the parts, and only prints the commands that upload
#	packaging/publish.sh upload [PART…]     runs those too; the commit must have its release's tag
#	packaging/publish.sh check [PART…]      only checks that an upload has its tag, its Go and its credentials
set -euo pipefail

PARTS=(files images chart python typescript java)
TWINE=twine==7.0.0
MAVEN=3.10.0
MAVEN_SIGN=org.apache.maven.plugins:maven-gpg-plugin:3.2.8:sign
MAVEN_PUBLISH=org.sonatype.central:central-publishing-maven-plugin:0.12.0:publish
SEE="see 'Publishing' in docs/CONTRIBUTING.md"

fail() { echo "publish.sh: $*" >&2 && exit 1; }

# online COMMAND… runs a command that contacts a registry, unless this is a rehearsal.
online() {
	if [ "$mode" = upload ]; then "$@"; else echo "would run: $*"; fi
}

# variables_of PART prints the variables that the part's upload reads.
variables_of() {
	case $1 in
	files) echo GH_TOKEN GH_REPO ;;
	images | chart) echo REGISTRY REGISTRY_USER REGISTRY_TOKEN ;;
	python) echo PYPI_TOKEN ;;
	java) echo MAVEN_USER MAVEN_TOKEN MAVEN_GPG_KEY MAVEN_GPG_PASSPHRASE ;;
	esac
}

# check_npm fails if npm has no login. A dry run logs in as a trusted publisher, but only warns if
# that fails. The log has the registry's reason.
check_npm() {
	local log
	mkdir "$work/empty"
	printf '{"name": "caddylock", "version": "%s"}' "$number" >"$work/empty/package.json"
	log=$(cd "$work/empty" && npm publish --dry-run --loglevel verbose 2>&1) || fail "npm's dry run failed: $log"
	if [[ $log == *'requires you to be logged in'* ]]; then
		echo "$log" >&2
		fail "npm does not accept this job as a trusted publisher of caddylock; $SEE"
	fi
}

# check_pinned_go fails if another Go would build the files. The images always get the pinned one.
check_pinned_go() {
	prefer_pinned_go
	uses_pinned_go || fail "a release needs the pinned Go, not Go $(go_release); $(go_remedy)"
}

# check_upload PART… fails before the first upload, because registries do not take a version back.
check_upload() {
	local part variable missing=''
	for variable in $(for part; do variables_of "$part"; done | xargs -n 1 | LC_ALL=C sort -u); do
		[ -n "${!variable-}" ] || missing+=" $variable"
	done
	[ -z "$missing" ] || fail "these secrets and variables are missing:$missing; $SEE"
	[[ $version =~ ^[0-9.]+$ ]] || fail "version $version is not a release; the commit needs the tag v and the number in internal/version"
	[[ " $* " != *' typescript '* ]] || check_npm
	[[ " $* " != *' files '* ]] || check_pinned_go
}

# log_in COMMAND… runs the login command of docker or helm.
log_in() { online "$@" "${registry%%/*}" --username "${REGISTRY_USER:-USER}" --password-stdin <<<"${REGISTRY_TOKEN-}"; }

# scan_programs looks for known vulnerabilities in dist. The server's archives have both programs.
scan_programs() {
	local archive govulncheck
	mkdir "$work/programs"
	for archive in dist/caddylock_*.tar.gz; do tar -xf "$archive" -C "$work/programs"; done
	govulncheck=$(go -C .ci/tools tool -n govulncheck)
	.ci/vulnerabilities "$govulncheck" "$work"/programs/*/caddylock*
}

publish_files() {
	packaging/release.sh
	scan_programs
	online gh release create "v$number" --verify-tag --title "v$number" \
		--notes "Read [Upgrading](https://github.com/caddylock/caddylock/blob/v$number/docs/operate/upgrading.md) before you replace an earlier release." dist/*
}

# Even the build needs a registry, for the base images. ".ci/release images" builds without one.
publish_images() {
	local push=(docker buildx build --file packaging/Dockerfile --platform 'linux/amd64,linux/arm64' --push)
	# With the Go release of the files, their scan covers the programs in the images too.
	push+=(--build-arg "TOOLCHAIN=go$PINNED_GO")
	log_in docker login
	online docker buildx create --use
	online "${push[@]}" --tag "$registry/caddylock:$number" .
	online "${push[@]}" --tag "$registry/caddylock-client:$number" --target client .
}

# The published chart runs the published image by default.
publish_chart() {
	local helm=$work/helm chart=$work/caddylock-$number.tgz
	packaging/helm/install-helm.sh "$work"
	cp -rL packaging/helm/caddylock "$work/chart"
	sed -i "s|^  repository: caddylock\$|  repository: $registry/caddylock|; s|^  tag: local\$|  tag: $number|" "$work/chart/values.yaml"
	"$helm" package "$work/chart" --destination "$work"
	"$helm" template "$chart" | grep -F "image: \"$registry/caddylock:$number\"" || fail 'the chart does not name the published image'
	log_in "$helm" registry login
	online "$helm" push "$chart" "oci://$registry/charts"
}

publish_python() (
	cd client/python
	python3 -m venv "$work/venv"
	PATH=$work/venv/bin:$PATH
	pip install --quiet --disable-pip-version-check --requirement requirements/package.txt "$TWINE"
	hatchling build --directory "$work/python"
	twine check --strict "$work"/python/*
	TWINE_PASSWORD=${PYPI_TOKEN-} online twine upload --non-interactive --username __token__ "$work"/python/*
)

publish_typescript() (
	cd client/typescript
	export NPM_CONFIG_UPDATE_NOTIFIER=false
	npm ci --ignore-scripts --no-audit --no-fund
	mkdir "$work/npm"
	npm pack --loglevel warn --pack-destination "$work/npm"
	online npm publish "$work"/npm/*.tgz
)

# install_maven unpacks the pinned Maven into $work, because the bundle's contents depend on its version.
install_maven() {
	mvn --batch-mode --quiet --file client/java --non-recursive dependency:copy \
		-Dartifact="org.apache.maven:apache-maven:$MAVEN:tar.gz:bin" -DoutputDirectory="$work"
	tar -xf "$work/apache-maven-$MAVEN-bin.tar.gz" -C "$work"
}

# use_trial_key gives the rehearsal a signing key. gpg's agent exits when its folder is removed.
use_trial_key() {
	export MAVEN_GPG_KEY MAVEN_GPG_PASSPHRASE=rehearsal
	local gpg=(gpg --homedir "$work/gpg" --batch --quiet --pinentry-mode loopback --passphrase "$MAVEN_GPG_PASSPHRASE")
	mkdir -m 700 "$work/gpg"
	"${gpg[@]}" --quick-generate-key rehearsal ed25519 sign
	MAVEN_GPG_KEY=$("${gpg[@]}" --armor --export-secret-keys)
}

# bundle_files prints the files that belong in the bundle for Maven Central.
bundle_files() {
	local name file files=("caddylock-parent/$number/caddylock-parent-$number.pom")
	for name in caddylock-client caddylock-shedlock; do
		files+=("$name/$number/$name-$number"{.pom,.jar,-sources.jar,-javadoc.jar})
	done
	for file in "${files[@]}"; do
		printf 'io/github/caddylock/%s\n' "$file"{,.asc,.md5,.sha1,.sha256,.sha512}
	done
}

check_bundle() {
	diff <(bundle_files | sort) <(jar --list --file client/java/target/central-publishing/central-bundle.zip | sort) ||
		fail 'the bundle for Maven Central lacks the files marked with <, or has the stray files marked with >'
	echo "the bundle has the expected $(bundle_files | wc -l) files"
}

publish_java() {
	local publish=("$work/apache-maven-$MAVEN/bin/mvn" --batch-mode --no-transfer-progress --file client/java
		-Dmaven.test.skip verify "$MAVEN_SIGN" -Dgpg.signer=bc "$MAVEN_PUBLISH")
	install_maven
	[ "$mode" = upload ] || use_trial_key
	"${publish[@]}" --quiet -DskipUpload
	check_bundle
	cat >"$work/settings.xml" <<-'END'
		<settings><servers><server>
			<id>central</id><username>${env.MAVEN_USER}</username><password>${env.MAVEN_TOKEN}</password>
		</server></servers></settings>
	END
	online "${publish[@]}" --settings "$work/settings.xml" -DautoPublish=true
}

usage="usage: packaging/publish.sh rehearse|upload|check [PART…], with parts from: ${PARTS[*]}"
mode=${1-}
[[ $mode == rehearse || $mode == upload || $mode == check ]] || fail "$usage"
shift
[ $# != 0 ] || set -- "${PARTS[@]}"
for part; do
	declare -F "publish_$part" >/dev/null || fail "unknown part '$part'; $usage"
done

cd "$(dirname "$0")/.."
# shellcheck source=packaging/toolchain.sh
. packaging/toolchain.sh
version=$(packaging/version.sh)
number=${version%%[~+]*}
registry=${REGISTRY:-registry.example.com/caddylock}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

[ "$mode" = rehearse ] || check_upload "$@"
if [ "$version" = "$number" ] && grep -q '^maintainer:.*[.]invalid>' packaging/nfpm/common.yaml; then
	fail 'a release needs a real address in the line maintainer of packaging/nfpm/common.yaml'
fi
[ "$mode" != check ] || exit 0

git -c advice.detachedHead=false clone --quiet . "$work/source"
cd "$work/source"
for part; do
	echo "-- $part"
	"publish_$part"
done
