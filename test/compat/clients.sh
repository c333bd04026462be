#!/usr/bin/env bash
# Runs the client tests of earlier releases against the current clients. Exactly the tests in
# differences.txt must fail. Without arguments, it runs every release in every language that it has.
#
#	test/compat/clients.sh [RELEASE...] [go|python|typescript|java...]
#
# Needs the Git history, and what each client's check.sh needs. The output of the suites stays in
# test/compat/build/clients.
set -euo pipefail
cd "$(dirname "$0")"
here=$PWD
root=$(cd ../.. && pwd)
export LC_COLLATE=C

# limit bounds one command of a suite, in seconds.
limit=600

fail() {
	echo "clients.sh: $*" >&2
	exit 1
}

# run COMMAND... sends the output to $output, and adds it to $log. A timeout ends the suite.
run() {
	local code=0
	timeout --kill-after 10 "$limit" "$@" >"$output" 2>&1 </dev/null || code=$?
	cat "$output" >>"$log"
	[[ $code != 124 && $code != 137 ]] || fail "timed out after $limit seconds: $*"
	return "$code"
}

# failures PATTERN prints the names that the pattern's first group finds in the output of a failed
# command. If there are none, the command failed for another reason, which ends the suite.
failures() {
	sed -nE "s@$1@\\1@p" "$output" | sort -u | grep . || fail 'a command failed without naming a test'
}

# require_passes PATTERN keeps a suite that ran no test from passing.
require_passes() { grep -qE "$1" "$output" || fail 'no test has passed'; }

# compile PATTERN COMMAND... prints and deletes the test files that do not compile, until the rest does.
compile() {
	local pattern=$1 files file
	shift
	until run "$@"; do
		files=$(failures "$pattern")
		for file in $files; do
			echo "${file##*/}"
			rm "$file"
		done
	done
}

# use_current PATH... replaces these files and directories of the release with the current ones.
use_current() {
	rm -rf "$@"
	git -C "$root" ls-files -z --cached --others --exclude-standard -- "$@" |
		tar -C "$root" --null -T - -cf - | tar -xf -
}

# Each suite starts in a copy of the release, and prints the names of its failures.

suite_go() {
	local package packages=()
	for package in client client/election client/fence client/locktest; do
		[ ! -d "$package" ] || packages+=("./$package")
	done
	# export_test.go is how the tests reach private fields, so it must match the current client.
	# The examples must match the release's manual.
	find client -name '*_test.go' ! -name export_test.go -o -name testdata -o -path '*example*' -type f | tar -T - -cf tests.tar
	use_current go.mod go.sum client internal lockcore replication
	find client -name '*_test.go' ! -name export_test.go -delete
	tar -xf tests.tar

	compile '^(client/[a-z_/]*_test\.go):[0-9]+:.*' go test -vet=off -c -o programs/ "${packages[@]}"
	run go test -vet=off -count=1 -v "${packages[@]}" || failures '^--- FAIL: ([^ ]+).*'
	! grep -q '^panic: ' "$output" || fail 'a panic kept the later tests from running'
	require_passes '^--- PASS'
}

suite_python() {
	use_current client/python/src
	run "$root/client/python/check.sh" example # installs the requirements of the tests
	cd client/python
	# The tests turn warnings into errors, and their rivals take keys without releasing them.
	sed -i 's/"-Werror", /&"-Wignore:unreleased lock", /' tests/support.py
	export PYTEST_ADDOPTS="-W 'ignore:unreleased lock'"
	# The tests of 0.6 to 0.9 call this private method by its former name.
	sed -i 's/\.core\.ask_abilities/.core.router.expect_outcomes/' tests/*.py
	run "$root/client/python/.venv-test/bin/python" -m pytest -q -rfE --continue-on-collection-errors ||
		failures '^[A-Z]{5,6} tests/([^ []+(\[[^]]*\])?).*'
	require_passes '[0-9]+ passed'
}

suite_typescript() {
	local current=$root/client/typescript
	use_current client/typescript/src
	run "$current/check.sh" example # installs the dependencies, and builds the package
	cd client/typescript
	ln -s "$current/node_modules" "$current/dist" .
	ln -s "$current/examples/node_modules" examples
	# tsc also translates a file with a type error, so its tests still run.
	run node_modules/.bin/tsc || failures '^([^ (]+\.ts)\([0-9,]+\): error.*'
	run node_modules/.bin/tsc -p examples/nestjs
	run node --test --test-reporter=tap --test-timeout=180000 \
		build/test/*.test.js examples/*/*.test.js examples/nestjs/build/*.test.js ||
		failures '^ *not ok [0-9]+ - (.*)' | sed "s|$PWD/||"
	require_passes '^# pass [1-9]'
}

suite_java() {
	local maven=(mvn --batch-mode --no-transfer-progress -Pexample)
	export MAVEN_OPTS=${MAVEN_OPTS:--XX:TieredStopAtLevel=1 -XX:+UseSerialGC}
	use_current client/java/caddylock-{client,shedlock}/src/main
	cd client/java
	compile '^\[ERROR\] .*/client/java/(.*/src/test/.*\.java):\[.*' "${maven[@]}" test-compile
	# Without this property, a failure in one module would skip the modules that depend on it.
	run "${maven[@]}" test -Dmaven.test.failure.ignore
	if grep -q '^\[ERROR\]' "$output"; then
		failures '^\[ERROR\] [a-z.]+\.([A-Z].*) -- Time elapsed.*<<< .*'
	fi
	require_passes 'Tests run: [1-9]'
}

# listed RELEASE LANGUAGE prints the tests that may differ.
listed() { sed -n "s/^$1 $2 //p" "$here/differences.txt" | sort; }

# check RELEASE COMMIT LANGUAGE runs one suite, and compares its failures with the list.
check() {
	local tree=$here/build/clients/$1-$3
	rm -rf "$tree"
	mkdir -p "$tree"
	git -C "$root" archive "$2" | tar -C "$tree" -xf -
	cd "$tree"
	output=$tree/output
	"suite_$3" | sort -u >failed

	{
		listed "$1" "$3" | comm -13 - failed | sed 's/^/  fails, and is not in differences.txt: /'
		listed "$1" "$3" | comm -23 - failed | sed 's/^/  does not fail, so delete it from differences.txt: /'
	} >surprises
	cat surprises
	[ ! -s surprises ]
}

# suites prints the release, the commit and the language of each suite.
suites() {
	local release commit language
	while read -r release commit; do
		echo "$release $commit go"
		[ "$release" != 0.1 ] || continue # It had no other clients.
		for language in python typescript java; do
			echo "$release $commit $language"
		done
	done <releases.txt
}

# check_list rejects an entry that no suite would look at, or whose paragraph gives no valid reason.
check_list() {
	suites | awk '
		NR == FNR { known[$1 " " $3]; next }
		/^$/ { explained = 0; next }
		/^# (Private|Changed):$/ { explained = 1 }
		/^#/ { next }
		!explained || !(($1 " " $2) in known) { print; invalid = 1 }
		END { exit invalid }
	' - differences.txt || fail 'these lines of differences.txt lack a valid reason, or name no suite'
}

releases='' languages=''
for word; do
	case $word in
	go | python | typescript | java) languages+=" $word " ;;
	*)
		grep -qxF -e "$word" <(cut -d ' ' -f 1 releases.txt) || fail "'$word' is neither a release nor a language"
		releases+=" $word "
		;;
	esac
done
check_list
CADDYLOCK_TEST_SERVER=${CADDYLOCK_TEST_SERVER:-$(sh ../lockserver/build.sh)}
export CADDYLOCK_TEST_SERVER

ran=0 failed=0
while read -r release commit language <&3; do
	[[ -z $releases || $releases == *" $release "* ]] || continue
	[[ -z $languages || $languages == *" $language "* ]] || continue
	git cat-file -e "$commit^{commit}" 2>/dev/null || fail "this clone lacks commit $commit; run git fetch --unshallow"

	began=$SECONDS
	log=$here/build/clients/$release-$language/log
	# Within "if" or "||", the shell would ignore the failures of the suite's own commands.
	set +e
	(
		set -e
		check "$release" "$commit" "$language" 3<&-
	)
	code=$?
	set -e

	ran=$((ran + 1))
	if [ "$code" = 0 ]; then
		echo "$release $language: ok after $((SECONDS - began)) s"
	else
		echo "$release $language: FAILED after $((SECONDS - began)) s; see $log"
		failed=$((failed + 1))
	fi
done 3< <(suites)
[ "$ran" != 0 ] || fail "no release has such a suite: $*"
[ "$failed" = 0 ] || fail "$failed of $ran suites failed"
