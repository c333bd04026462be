#!/bin/sh
# Builds and checks the Java libraries. No step installs them in the local Maven repository.
set -eu
cd "$(dirname "$0")"
here=$PWD

# Maven prefers JAVA_HOME, and all steps must use the same JDK.
PATH=${JAVA_HOME:+$JAVA_HOME/bin:}$PATH
quick_start='-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -XX:-UsePerfData'

scratch=
trap 'rm -rf "$scratch"' EXIT
trap 'exit 1' HUP INT TERM

fail() {
	echo "$1" >&2
	exit 1
}

maven() {
	MAVEN_OPTS=${MAVEN_OPTS:-$quick_start} mvn --batch-mode --no-transfer-progress "$@"
}

need_server() {
	: "${CADDYLOCK_TEST_SERVER:=$(sh ../../test/lockserver/build.sh)}"
	[ -x "$CADDYLOCK_TEST_SERVER" ] || fail "cannot run the test server '$CADDYLOCK_TEST_SERVER'"
	export CADDYLOCK_TEST_SERVER
}

jdk_version() { javac -version 2>&1 | sed -n 's/^javac \([0-9]*\).*/\1/p'; }

step_tools() {
	jdk=$(jdk_version)
	[ "${jdk:-0}" -ge 17 ] || fail 'The Java client needs JDK 17 or newer.'
	maven --version 2>&1 | grep -Eq 'Apache Maven (3\.([89]|[1-9][0-9])|[4-9])' ||
		fail 'The Java client needs Maven 3.8 or newer.'
}

step_test() {
	need_server
	maven -Pexample test "$@"
}

step_format() {
	maven --non-recursive -Plint spotless:apply "$@"
}

step_lint() {
	maven --non-recursive -Plint spotless:check checkstyle:check "$@"
	maven -Pexample,bench compile "$@"
}

# describe_api DIRECTORY compiles the libraries, and puts their public classes in $scratch/api.jar.
# $scratch/names.txt gets what japicmp ignores: modules, exports, constants and type arguments.
describe_api() {
	tools=$here/target/api-tools-$(cksum <pom.xml | tr ' ' -)
	scratch=$(mktemp -d)
	if [ ! -d "$tools" ]; then
		maven --quiet --non-recursive -Papi dependency:copy-dependencies \
			-DincludeScope=runtime -DoutputDirectory="$tools.$$"
		mv "$tools.$$" "$tools"
	fi
	cd "$1"
	find caddylock-*/src/main -name '*.java' ! -name module-info.java -exec \
		javac -J-XX:TieredStopAtLevel=1 -J-XX:+UseSerialGC --release 17 -encoding UTF-8 -proc:none \
		-g:none -cp "$tools/*" -d "$scratch/classes" {} +
	grep -hE '^ *(module|exports) |<Automatic-Module-Name>' caddylock-*/pom.xml \
		caddylock-*/src/main/java/module-info.java >"$scratch/lines"
	cd "$scratch/classes"
	find . -name internal -prune -o -name '*.class' -exec \
		javap -J-XX:TieredStopAtLevel=1 -protected -constants {} + >../members
	sed -nE 's/^public [a-z -]*(class|interface) ([^ <]*).*/\2/p' ../members | tr . / |
		sed 's/$/.class/' | LC_ALL=C sort >../public
	jar --create --file ../api.jar --no-manifest --date 2026-01-01T00:00:00Z @../public
	awk '
		/^[^ ]/ { owner = /^public/ && match($0, /io[.][^ <]*/) ? substr($0, RSTART, RLENGTH) : "" }
		{ $1 = $1 }
		FILENAME ~ /lines/ { print }
		owner && / = |</ { sub(/^public (abstract |default )?/, ""); print owner ": " $0 }
	' ../lines ../members | LC_ALL=C sort >../names.txt
	cd "$here"
}

step_api() {
	describe_api "$here"
	record=../../test/compat/testdata/all/java
	[ -s "$record/names.txt" ] || fail "found no record at $record"
	java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$tools/*" japicmp.JApiCmp \
		--old "$record/api.jar" --new "$scratch/api.jar" --only-modified \
		--error-on-binary-incompatibility --error-on-source-incompatibility >"$scratch/report" ||
		fail "$(cat "$scratch/report")"
	if grep -vxFf "$scratch/names.txt" "$record/names.txt" >&2; then
		fail "these lines of $record/names.txt no longer hold"
	fi
}

step_record() {
	[ $# -eq 2 ] || fail 'usage: check.sh record SOURCE DEST'
	describe_api "$1/client/java"
	mkdir -p "$2"
	cp "$scratch/api.jar" "$scratch/names.txt" "$2"
}

driver_sources() {
	find caddylock-client/src/main conformance-driver/src/main \
		-name '*.java' ! -name module-info.java | sort
}

# The driver needs neither Maven nor a download. Its jar is named after its sources and appears
# atomically, so a build never disturbs another build or a running driver.
step_driver() {
	jar=$here/target/driver-$(driver_sources | xargs cat check.sh | cksum | tr ' ' -).jar
	if [ ! -f "$jar" ]; then
		mkdir -p target
		scratch=$(mktemp -d "$here/target/driver.XXXXXX")
		driver_sources | xargs javac -J-XX:TieredStopAtLevel=1 --release 17 -encoding UTF-8 \
			-XDstringConcat=inline -Xlint:all -Werror -d "$scratch/classes"
		jar --create --file "$scratch/driver.jar" --no-compress \
			--main-class io.github.caddylock.driver.Driver -C "$scratch/classes" .
		mv "$scratch/driver.jar" "$jar"
	fi
	printf 'java\t%s\t%s\t-jar\t%s\n' "$(command -v java)" "$(echo "$quick_start" | tr ' ' '\t')" "$jar"
}

step_example() {
	maven --quiet -Pexample --projects spring-boot-example --also-make compile \
		dependency:build-classpath -DincludeScope=runtime -Dmdep.outputFile=target/classpath "$@" >&2
	target=$here/spring-boot-example/target
	printf '%s\t%s\t-cp\t%s\tio.github.caddylock.example.ReportApplication\n' "$(command -v java)" \
		"$(echo "$quick_start" | tr ' ' '\t')" "$target/classes:$(cat "$target/classpath")"
}

# code_block PAGE LANGUAGE TEXT prints the first block of the language that contains the text.
code_block() {
	awk -v fence="\`\`\`$2" -v text="$3" '
		$0 == fence { inside = 1; block = ""; next }
		inside && /^```/ { inside = 0; if (found = index(block, text)) exit }
		inside { block = block $0 "\n" }
		END { if (!found) exit 1; printf "%s", block }
	' "$1" || fail "$1 has no $2 block with '$3'"
}

# new_project PAGE POM sets project to a new folder, whose POM also has the page's dependencies.
new_project() {
	project=$(mktemp -d "$scratch/project.XXXXXX")
	code_block "$1" xml '<dependency>' >"$project/dependencies"
	sed "/<dependencies>/r $project/dependencies" "$2" >"$project/pom.xml"
}

# run_example PAGE builds an empty project from the page's dependencies and program, and runs it.
run_example() {
	new_project "$1" test-support/consumer-pom.xml
	program=$(code_block "$1" java 'void main')
	class=$(printf '%s\n' "$program" | sed -n 's/^[a-z ]*class \([A-Za-z0-9]*\).*/\1/p')
	printf '%s\n' "$program" >"$project/$class.java"
	maven --quiet -Dmaven.repo.local="$repository" -f "$project" dependency:copy-dependencies
	LOCK_ADDR=$address java -cp "$project/target/dependency/*" "$project/$class.java" >"$project/output"
	grep -E '[0-9]{15}' "$project/output" || fail "the example of $1 printed no token"
}

# Runs the manual's recipe for Kotlin, as it is printed, with the real coroutines.
run_kotlin_recipe() {
	new_project README.md test-support/kotlin-pom.xml
	mkdir "$project/src"
	cp test-support/RecipeChecks.kt "$project/src"
	code_block ../../docs/use/blocks.md kotlin 'LockClient.locked' >"$project/src/Recipe.kt"
	maven --quiet -Dmaven.repo.local="$repository" -f "$project" kotlin:compile dependency:copy-dependencies
	LOCK_ADDR=$address java -cp "$project/target/classes:$project/target/dependency/*" RecipeChecksKt
}

# run_linked MODULES [VARIABLE=VALUE...] runs the README's example with TLS, in a runtime from jlink
# that has these modules and what they require. Its output goes to $scratch/linked.
run_linked() {
	runtime=$scratch/runtime-$1
	[ -d "$runtime" ] || jlink --module-path "$client_jar" --add-modules "$1" --output "$runtime" || exit
	shift
	env LOCK_ADDR="$address" LOCK_TLS_CA="$scratch/ca.pem" "$@" \
		"$runtime/bin/java" -cp "$scratch/report" Report >"$scratch/linked" 2>&1
}

expect_linked() {
	grep -qE "$1" "$scratch/linked" || fail "a runtime from jlink did not print '$1': $(cat "$scratch/linked")"
}

# The modules that the manual names are enough for TLS, and the errors name the one that is missing.
check_jlink() {
	client_jar=$(echo "$repository"/io/github/caddylock/caddylock-client/*/*[0-9].jar)
	code_block README.md java 'void main' >"$scratch/Report.java"
	javac -cp "$client_jar" -d "$scratch/report" "$scratch/Report.java"
	start_server -tls "$scratch"
	set -- LOCK_TLS_CERT="$scratch/client.pem" LOCK_TLS_KEY="$scratch/client.key"

	modules=io.github.caddylock
	if [ "$(jdk_version)" -lt 22 ]; then
		run_linked $modules || true
		expect_linked 'handshake failed, and this Java runtime lacks the module jdk.crypto.ec'
		run_linked $modules "$@" || true
		expect_linked 'client.key, because this Java runtime lacks the module jdk.crypto.ec'
		modules=$modules,jdk.crypto.ec
	fi
	run_linked $modules "$@" || fail "$(cat "$scratch/linked")"
	expect_linked 'token [0-9]{15}'
}

# start_server [FLAG...] sets address. The server exits when the next server or this script's end
# closes descriptor 3.
start_server() {
	exec 3>&-
	rm -f "$scratch/input" "$scratch/output"
	mkfifo "$scratch/input" "$scratch/output"
	"$CADDYLOCK_TEST_SERVER" "$@" <"$scratch/input" >"$scratch/output" &
	exec 3>"$scratch/input"
	read -r address <"$scratch/output"
}

# Installs a clean copy of the sources into a private repository, which keeps its downloads.
step_package() {
	need_server
	scratch=$(mktemp -d)
	repository=$here/target/repository
	rm -rf "$repository/io/github/caddylock"
	tar -C ../.. -cf - --exclude target LICENSE client/java | tar -C "$scratch" -xf -
	maven --quiet -Dmaven.repo.local="$repository" -f "$scratch/client/java" install -Dmaven.test.skip "$@"
	for name in client shedlock; do
		library=$repository/io/github/caddylock/caddylock-$name
		require_entry "$library"/*/*[0-9].jar META-INF/LICENSE
		require_entry "$library"/*/*-sources.jar package-info.java
		require_entry "$library"/*/*-javadoc.jar index.html
	done
	start_server
	run_example README.md
	run_example ../../docs/use/shedlock.md
	run_kotlin_recipe
	check_jlink
}

require_entry() {
	jar --list --file "$1" | grep -qF "$2" || fail "$1 lacks $2"
}

step_bench() {
	maven --quiet -Pbench --projects benchmark --also-make compile dependency:build-classpath \
		-DincludeScope=runtime -Dmdep.outputFile=target/classpath "$@" >&2 </dev/null
	java -Xms512m -cp "benchmark/target/classes:$(cat benchmark/target/classpath)" \
		io.github.caddylock.benchmark.Benchmark
}

step=${1:-}
case $step in
tools | test | format | lint | api | record | driver | example | package | bench)
	shift
	"step_$step" "$@"
	;;
*) fail 'usage: check.sh tools|test|format|lint|api|record|driver|example|package|bench [MAVEN-ARGUMENT...]' ;;
esac
