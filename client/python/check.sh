#!/bin/sh
# Checks the Python client. PYTHON names the interpreter. Further arguments of "test" go to pytest.
set -eu
cd "$(dirname "$0")"
python=${PYTHON:-python3}
export PIP_DISABLE_PIP_VERSION_CHECK=1 PYRIGHT_PYTHON_IGNORE_WARNINGS=1
# The tests start many interpreters, and each would compile all its imports again.
unset PYTHONDONTWRITEBYTECODE

# Sets $bin to the programs of a virtual environment with the requirements of a step.
environment() {
	venv=$PWD/.venv-$1
	bin=$venv/bin
	wanted=$(echo "$venv" && "$python" -VV && cat "requirements/$1.txt")
	if [ "$wanted" != "$(cat "$venv/installed" 2>/dev/null)" ]; then
		"$python" -m venv --clear "$venv"
		"$bin/python" -m pip install --quiet --no-compile -r "requirements/$1.txt"
		echo "$wanted" >"$venv/installed"
	fi
}

server() {
	CADDYLOCK_TEST_SERVER=${CADDYLOCK_TEST_SERVER:-$(sh ../../test/lockserver/build.sh)}
	export CADDYLOCK_TEST_SERVER
}

case ${1:-} in
tools)
	if ! "$python" -c 'import ensurepip, ssl, sys, venv; sys.exit(sys.version_info < (3, 10))' 2>/dev/null; then
		echo "The Python client needs Python 3.10 or newer with venv and ensurepip (Debian: python3-venv)."
		exit 1
	fi
	;;
test)
	shift
	server
	environment test
	"$bin/python" -m pytest -q "$@"
	;;
lint)
	environment lint
	"$bin/ruff" format --check
	"$bin/ruff" check
	"$bin/mypy"
	"$bin/pyright" --pythonpath "$bin/python"
	;;
api)
	environment lint
	"$bin/python" tools/api.py check src ../../test/compat/testdata/all/python/api.txt
	;;
record)
	: "${3:?usage: $0 record SOURCE DEST}"
	environment lint
	mkdir -p "$3"
	"$bin/python" tools/api.py record "$2/client/python/src" >"$3/api.txt"
	;;
driver)
	"$python" -m compileall -q src tools >&2
	program=$("$python" -c 'import sys; print(sys.executable)')
	printf '%s\t%s\tPYTHONPATH=%s\t%s\t-S\t-Werror\t%s\n' \
		python "$(command -v env)" "$PWD/src" "$program" "$PWD/tools/driver_threads.py" \
		python-asyncio "$(command -v env)" "$PWD/src" "$program" "$PWD/tools/driver_asyncio.py"
	;;
example)
	environment test >&2
	printf '%s\tPYTHONPATH=%s\t%s\t--host=127.0.0.1\t--port=0\tfastapi_app:app\n' \
		"$(command -v env)" "$PWD/src:$PWD/examples" "$bin/uvicorn"
	;;
package)
	server
	environment package
	"$bin/python" tools/package.py
	;;
bench)
	environment bench
	PYTHONPATH=$PWD/src "$bin/python" tools/bench.py
	;;
*)
	echo "usage: $0 tools|test|lint|api|record SOURCE DEST|driver|example|package|bench" >&2
	exit 2
	;;
esac
