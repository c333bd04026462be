# shellcheck shell=bash
# What .ci/run and .ci/release share. Each defines its steps as functions named step_NAME.
# Nothing is exported here, so that "./xcaddy.sh test" runs as it does for a newcomer.

# install_packages installs Debian packages if it can. The caller checks the result.
install_packages() {
	local -x DEBIAN_FRONTEND=noninteractive
	if [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; then
		timeout 2m apt-get -qq update || true # One unreachable source need not matter.
		timeout 5m apt-get -qq install -y "$@" >/dev/null || true
	fi
}

# need PROGRAM [PACKAGE] installs a missing program if it can, and fails if it is still missing.
need() {
	command -v "$1" >/dev/null || install_packages "${2:-$1}"
	command -v "$1" >/dev/null
}

# need_languages fails if a language is missing, because "go test" would leave its client out.
need_languages() {
	client/python/check.sh tools || { install_packages python3-venv && client/python/check.sh tools; }
	client/typescript/check.sh tools || { install_packages nodejs npm && client/typescript/check.sh tools; }
	client/java/check.sh tools || { install_packages default-jdk-headless maven && client/java/check.sh tools; }
}

# each_client STEP runs a step of check.sh for the Python, TypeScript and Java clients.
each_client() {
	need_languages
	for language in python typescript java; do
		echo "-- $language"
		"client/$language/check.sh" "$1"
	done
}

# side_modules prints the directories of the other Go modules.
side_modules() { git ls-files '*/go.mod' ':!*/testdata/*' | xargs -n 1 dirname; }

# tool NAME prints the path of a tool that .ci/tools pins. Go's build cache keeps the program.
tool() { go -C .ci/tools tool -n "$1"; }

# build_caddy builds ./caddy, once for all steps of a run.
build_caddy() {
	[ -e "$scratch/built" ] || ./xcaddy.sh
	touch "$scratch/built"
}

# not_checked TEXT reports something that this machine cannot check. The summary repeats it.
not_checked() { echo "NOT CHECKED: $*" | tee -a "$CI_NOT_CHECKED"; }

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
CI_NOT_CHECKED=$scratch/not-checked
times='' failed=''

# run_step NAME runs a step and notes its time. A failure does not stop the later steps.
run_step() {
	local began=$SECONDS code result=ok
	printf '\n== %s\n' "$1"
	# Within "if" or "||", the shell would ignore the failures of the step's own commands.
	set +e
	(
		set -e
		"step_${1//-/_}"
	)
	code=$?
	set -e
	[ "$code" = 0 ] || result=FAILED failed+=" $1"
	times+=$(printf '%-16s %5d s  %s' "$1" "$((SECONDS - began))" "$result")$'\n'
	printf '== %s: %s after %d s\n' "$1" "$result" "$((SECONDS - began))"
}

# check_names KNOWN NAME... exits unless every name is among the words of KNOWN. For --help, it prints
# the script's first comment.
check_names() {
	local known=$1 name
	shift
	for name; do
		[[ " $known " != *" $name "* || $name == *" "* ]] || continue
		if [[ $name == -h || $name == --help ]]; then
			sed -n '2,/^[^#]/s/^# \{0,1\}//p' ".ci/${0##*/}"
			printf '\nSteps: %s\n' "$known" && exit
		fi
		echo "$0 has no step '$name'. Its steps are: $known. Both .ci/run and .ci/release list theirs with --help." >&2
		exit 2
	done
}

# finish prints the time of each step, and fails if a step has failed.
finish() {
	printf '\n%s%-16s %5d s\n' "$times" total "$SECONDS"
	cat "$CI_NOT_CHECKED" 2>/dev/null || true
	[ -z "$failed" ] || { echo "FAILED. To repeat: $0$failed" && exit 1; }
}
