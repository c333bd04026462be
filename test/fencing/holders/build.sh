#!/bin/sh
# Installs the database drivers and compiles the holders, into build/.
set -eu
cd "$(dirname "$0")"

wanted=$(pwd && python3 -VV && cksum requirements.txt package-lock.json pom.xml)
if [ "$wanted" != "$(cat build/installed 2>/dev/null)" ]; then
	rm -rf build
	python3 -m venv build/venv
	build/venv/bin/python -m pip install --quiet --disable-pip-version-check --no-compile -r requirements.txt
	npm ci --ignore-scripts --no-audit --no-fund --loglevel=error
	MAVEN_OPTS=-XX:TieredStopAtLevel=1 mvn --batch-mode --quiet dependency:copy-dependencies \
		-DincludeScope=runtime -DoutputDirectory=build/jars
	echo "$wanted" >build/installed
fi

# The copy of the recipe finds its dependencies in this directory.
cp holder.ts ../../../docs/examples/fence.ts build
node_modules/.bin/tsc --strict --skipLibCheck --target es2022 --module nodenext --types node build/holder.ts
find ./*.java ../../../client/java/caddylock-client/src/main -name '*.java' ! -name module-info.java -exec \
	javac -J-XX:TieredStopAtLevel=1 --release 17 -encoding UTF-8 -cp 'build/jars/*' -d build/classes {} +
