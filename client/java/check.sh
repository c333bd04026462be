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
	maven test "$@"
}

step_format() {
	maven --non-recursive -Plint spotless:apply "$@"
}

step_lint() {
	maven --non-recursive -Plint spotless:check checkstyle:check "$@"
	maven compile "$@"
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

step=${1:-}
case $step in
tools | test | format | lint | driver)
	shift
	"step_$step" "$@"
	;;
*) fail 'usage: check.sh tools|test|format|lint|driver [MAVEN-ARGUMENT...]' ;;
esac
