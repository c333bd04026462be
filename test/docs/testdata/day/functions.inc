# The functions of all scripts of the ordinary day.
PATH=$PWD:$PATH

# needs PROGRAM skips the script if the program is missing.
needs() { command -v "$1" >/dev/null || { echo "not installed: $1" && exit; }; }

# program NAME SCRIPT writes a program that a recipe runs.
program() { printf '#!/bin/sh\n%s\n' "$2" >"$1" && chmod +x "$1"; }

# await PATTERN COMMAND... repeats a command until it prints the pattern.
await() {
	pattern=$1
	shift
	until "$@" | grep -e "$pattern" >/dev/null; do sleep 0.5; done
}

# operator ARGUMENT... runs caddylock with the operator's login.
operator() (
	unset LOCK_ACCESS_TOKEN
	set -a
	. "$DIR/operator/operator.env"
	caddylock "$@"
)

# healthy fails, and prints the status, if a monitor would raise an alarm.
healthy() { operator status --check >status || { cat status && false; }; }

# http METHOD PATH [OPTION...] calls the HTTP API of a standby. It prints the status, and keeps the answer.
http() {
	method=$1 path=$2
	shift 2
	curl -sS -o answer -w '%{http_code}\n' --cacert "$LOCK_TLS_CA" -H "Authorization: Bearer $LOCK_ACCESS_TOKEN" \
		-X "$method" "$@" "${LOCK_STATUS_URL##*,}/locks/$path"
}

# field NAME prints a text from the last answer of http.
field() { sed -n "s/.*\"$1\":\"\([^\"]*\)\".*/\1/p" answer; }

