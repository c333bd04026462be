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

step_tools() {
	jdk=$(javac -version 2>&1 | sed -n 's/^javac \([0-9]*\).*/\1/p')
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

# code_block PAGE LANGUAGE TEXT prints the first block of the language that contains the text.
code_block() {
	awk -v fence="\`\`\`$2" -v text="$3" '
		$0 == fence { inside = 1; block = ""; next }
		inside && /^```/ { inside = 0; if (found = index(block, text)) exit }
		inside { block = block $0 "\n" }
		END { if (!found) exit 1; printf "%s", block }
	' "$1" || fail "$1 has no $2 block with '$3'"
}

# run_example PAGE builds an empty project from the page's dependencies and program, and runs it.
run_example() {
	project=$(mktemp -d "$scratch/project.XXXXXX")
	code_block "$1" xml '<dependency>' >"$project/dependencies"
	sed "/<dependencies>/r $project/dependencies" test-support/consumer-pom.xml >"$project/pom.xml"
	program=$(code_block "$1" java 'void main')
	class=$(printf '%s\n' "$program" | sed -n 's/^[a-z ]*class \([A-Za-z0-9]*\).*/\1/p')
	printf '%s\n' "$program" >"$project/$class.java"
	maven --quiet -Dmaven.repo.local="$repository" -f "$project" dependency:copy-dependencies
	LOCK_ADDR=$address java -cp "$project/target/dependency/*" "$project/$class.java" >"$project/output"
	grep -E '[0-9]{15}' "$project/output" || fail "the example of $1 printed no token"
}

# start_server sets address. The server exits when this script's end closes descriptor 3.
start_server() {
	mkfifo "$scratch/input" "$scratch/output"
	"$CADDYLOCK_TEST_SERVER" <"$scratch/input" >"$scratch/output" &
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
	run_example ../../docs/shedlock.md
}

require_entry() {
	jar --list --file "$1" | grep -qF "$2" || fail "$1 lacks $2"
}

step_bench() {
	command -v redis-server >/dev/null || fail 'The benchmark needs redis-server.'
	need_server
	maven --quiet -Pbench --projects benchmark --also-make compile dependency:build-classpath \
		-DincludeScope=runtime -Dmdep.outputFile=target/classpath "$@" >&2
	java -Xms512m -cp "benchmark/target/classes:$(cat benchmark/target/classpath)" \
		io.github.caddylock.benchmark.Benchmark
}

step=${1:-}
case $step in
tools | test | format | lint | driver | package | bench)
	shift
	"step_$step" "$@"
	;;
*) fail 'usage: check.sh tools|test|format|lint|driver|package|bench [MAVEN-ARGUMENT...]' ;;
esac
