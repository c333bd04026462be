#!/usr/bin/env bash
# Publishes the last commit. docs/CONTRIBUTING.md lists the names and secrets that an upload needs.
#
#	packaging/publish.sh rehearse [PART…]   builds the parts, and only prints the commands that upload
#	packaging/publish.sh upload [PART…]     runs those too; the commit must have its release's tag
set -euo pipefail

PARTS=(files images chart python typescript java)
TWINE=twine==7.0.0
MAVEN_SIGN=org.apache.maven.plugins:maven-gpg-plugin:3.2.8:sign
MAVEN_PUBLISH=org.sonatype.central:central-publishing-maven-plugin:0.9.0:publish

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
	typescript) echo NPM_TOKEN ;;
	java) echo MAVEN_USER MAVEN_TOKEN MAVEN_GPG_KEY ;;
	esac
}

# check_upload PART… fails before the first upload, because registries do not take a version back.
check_upload() {
	local part variable
	[[ $version =~ ^[0-9.]+$ ]] || fail "version $version is not a release; the commit needs the tag v and the number in internal/version"
	for part; do
		for variable in $(variables_of "$part"); do
			[ -n "${!variable-}" ] || fail "the part $part needs $variable; see 'Publishing' in docs/CONTRIBUTING.md"
		done
	done
}

# log_in COMMAND… runs the login command of docker or helm.
log_in() { online "$@" "${registry%%/*}" --username "${REGISTRY_USER:-USER}" --password-stdin <<<"${REGISTRY_TOKEN-}"; }

publish_files() {
	packaging/release.sh
	online gh release create "v$number" --verify-tag --title "v$number" \
		--notes "Read [Upgrading](https://github.com/caddylock/caddylock/blob/v$number/docs/operate/upgrading.md) before you replace an earlier release." dist/*
}

# Even the build needs a registry, for the base images. ".ci/release images" builds without one.
publish_images() {
	local push=(docker buildx build --file packaging/Dockerfile --platform 'linux/amd64,linux/arm64' --push)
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
	url=$(npm config get registry)
	# npm expands the variable, so the token stays off the disk.
	echo "${url#*:}:_authToken=\${NPM_TOKEN}" >"$work/npmrc"
	online npm publish --userconfig "$work/npmrc" "$work"/npm/*.tgz
)

publish_java() {
	local build=(mvn --batch-mode --no-transfer-progress --file client/java -Dmaven.test.skip verify)
	"${build[@]}" --quiet
	ls client/java/*/target/*.jar
	cat >"$work/settings.xml" <<-'END'
		<settings><servers><server>
			<id>central</id><username>${env.MAVEN_USER}</username><password>${env.MAVEN_TOKEN}</password>
		</server></servers></settings>
	END
	online "${build[@]}" --settings "$work/settings.xml" "$MAVEN_SIGN" -Dgpg.signer=bc "$MAVEN_PUBLISH" -DautoPublish=true
}

usage="usage: packaging/publish.sh rehearse|upload [PART…], with parts from: ${PARTS[*]}"
mode=${1-}
[[ $mode == rehearse || $mode == upload ]] || fail "$usage"
shift
[ $# != 0 ] || set -- "${PARTS[@]}"
for part; do
	[ -n "$(variables_of "$part")" ] || fail "unknown part '$part'; $usage"
done

cd "$(dirname "$0")/.."
version=$(packaging/version.sh)
number=${version%%[~+]*}
registry=${REGISTRY:-registry.example.com/caddylock}
[ "$mode" = rehearse ] || check_upload "$@"
if [ "$version" = "$number" ] && grep -q '^maintainer:.*[.]invalid>' packaging/nfpm/common.yaml; then
	fail 'a release needs a real address in the line maintainer of packaging/nfpm/common.yaml'
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
git -c advice.detachedHead=false clone --quiet . "$work/source"
cd "$work/source"
for part; do
	echo "-- $part"
	"publish_$part"
done
