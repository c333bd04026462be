#!/bin/sh
# Runs one check of the TypeScript client: tools, install, test, lint, api, record, driver, example, package or bench.
set -eu
cd "$(dirname "$0")"
PATH=$PWD/node_modules/.bin:$PATH

tools() {
	# The NestJS example requires ES modules from CommonJS. The library itself runs on any Node 20.
	if ! { command -v npm && node -e 'process.exit(process.features.require_module ? 0 : 1)'; } >/dev/null 2>&1; then
		echo "The checks of the TypeScript client need npm and Node 20.19, 22.12 or newer."
		exit 1
	fi
}

# unless_current STAMP CHECKSUM COMMAND... runs the command if the checksum has changed.
unless_current() {
	stamp=$1 checksum=$2
	shift 2
	if [ "$(cat "$stamp" 2>/dev/null)" != "$checksum" ]; then
		rm -f "$stamp"
		"$@" >&2
		echo "$checksum" >"$stamp"
	fi
}

install_in() (
	cd "$1"
	npm ci --ignore-scripts --no-audit --no-fund --loglevel=error
)

compile() {
	rm -rf build
	tsc
}

# prepare DIRECTORY... installs the dependencies and compiles. Concurrent checks take turns here.
prepare() {
	owner=unknown
	# With -C, the shell creates the file only if it is absent. A link would not do, because Git Bash copies.
	until (set -C && echo $$ >.check.lock) 2>/dev/null; do
		[ -w . ] || { echo "$PWD is not writable" >&2 && exit 1; }
		# A new file is empty for a moment, so only a second look shows that it is abandoned.
		previous=$owner
		owner=$(cat .check.lock 2>/dev/null || true)
		if [ "$owner" = "$previous" ] && ! kill -0 "$owner" 2>/dev/null; then
			rm -f .check.lock
			owner=unknown
		fi
		sleep 1
	done
	trap 'rm -f .check.lock' EXIT
	for dir in "$@"; do
		unless_current "$dir/node_modules/.stamp" "$(cksum <"$dir/package-lock.json")" install_in "$dir"
	done
	sources=$(find src test driver ./*.json -type f -exec cksum {} + | sort | cksum)
	unless_current build/.stamp "$sources" compile
	[ -d dist ] || rm -f build/.dist-stamp
	unless_current build/.dist-stamp "$sources" npm run --silent build
	rm -f .check.lock
	trap - EXIT
}

find_server() {
	CADDYLOCK_TEST_SERVER=${CADDYLOCK_TEST_SERVER:-$(sh ../../test/lockserver/build.sh)}
	export CADDYLOCK_TEST_SERVER
}

case ${1-} in
tools)
	tools
	;;
install)
	prepare .
	;;
test)
	prepare . examples
	find_server
	tsc -p examples/nestjs
	node --test --test-reporter=spec --test-timeout=180000 \
		build/test/*.test.js examples/*/*.test.js examples/nestjs/build/*.test.js
	;;
lint)
	prepare . examples
	tsc -p examples/nestjs --noEmit
	biome ci --error-on-warnings --colors=off
	;;
api)
	prepare .
	record=../../test/compat/testdata/all/typescript
	uses=build/api-uses.ts
	node build/test/api.js check "$record" >"$uses"
	tsc --ignoreConfig --noEmit --pretty --strict --exactOptionalPropertyTypes --skipLibCheck \
		--target es2022 --module nodenext --types node "$uses"
	;;
record)
	: "${3:?usage: check.sh record SOURCE DEST}"
	prepare .
	rm -rf build/declarations
	tsc -p "$2/client/typescript/src" --typeRoots node_modules/@types \
		--emitDeclarationOnly --removeComments --outDir build/declarations
	mkdir -p "$3"
	node build/test/api.js record "$2/client/typescript/package.json" build/declarations "$3"
	;;
driver)
	prepare .
	printf 'typescript\t%s\t%s\n' "$(node -p process.execPath)" "$PWD/build/driver/main.js"
	;;
example)
	prepare . examples
	tsc -p examples/nestjs >&2
	printf '%s\t%s\n' "$(node -p process.execPath)" "$PWD/examples/nestjs/build/main.js"
	;;
package)
	prepare .
	find_server
	node --test --test-reporter=spec build/test/package.js
	;;
bench)
	prepare . bench
	node bench/main.js
	;;
*)
	echo "usage: check.sh tools|install|test|lint|api|record SOURCE DEST|driver|example|package|bench" >&2
	exit 2
	;;
esac
