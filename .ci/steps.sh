# shellcheck shell=bash
# What .ci/run and .ci/release share. Each defines its steps as functions named step_NAME.

# shellcheck source=packaging/toolchain.sh
. packaging/toolchain.sh

# use_build_settings selects the Go release and the flags of xcaddy.sh. Go's cache keeps a package only
# for the same ones, so the steps then share one compilation of Caddy.
#
# The steps "lint" and "targets" run vet. "go test" would analyze all of Caddy again, for each set of flags.
use_build_settings() {
	prefer_pinned_go
	GOFLAGS="$(sed -n "s/^XCADDY_FLAGS='\(.*\)'$/\1/p" xcaddy.sh) -vet=off $(go env GOFLAGS)"
	export GOFLAGS CGO_ENABLED=0
}

# use_desktop_settings gives the step settings that many users have, and most build machines lack. West
# of Greenwich, virtual time begins in 1999. The limit is a hard one, because Go raises a soft one.
use_desktop_settings() {
	use_zone America/Los_Angeles
	[[ $(ulimit -Hn) != unlimited && $(ulimit -Hn) -lt 4096 ]] || ulimit -n 4096
	umask 002
	# Go's cache of test results ignores these settings, but it keeps results apart by GODEBUG.
	export GODEBUG=${GODEBUG:+$GODEBUG,}desktopsettings=1
}

# use_zone NAME sets the time zone. Go silently uses UTC if the system lacks the zone's file.
use_zone() {
	export TZ=$1
	[ "$(date +%z)" != +0000 ] || install_packages tzdata
	[ "$(date +%z)" != +0000 ] || not_checked "the tests in the zone $1, because tzdata is not installed"
}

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
background=''
trap '[ -z "$background" ] || kill -- "-$background" || true; rm -rf "$scratch"' EXIT

# run_step NAME runs a step. It leaves the step's line of the summary in $scratch/NAME.result, and what
# the step could not check in $scratch/NAME.not-checked. A failure does not stop the later steps.
run_step() {
	local began=$SECONDS code result=ok
	local -x CI_NOT_CHECKED=$scratch/$1.not-checked
	printf '\n== %s\n' "$1"
	# Within "if" or "||", the shell would ignore the failures of the step's own commands.
	set +e
	(
		set -e
		case $1 in
		test | newcomer | surroundings) ;; # These run the README's commands, as a newcomer types them.
		*) use_build_settings ;;
		esac
		"step_${1//-/_}"
	)
	code=$?
	set -e
	[ "$code" = 0 ] || result=FAILED
	printf '%-16s %5d s  %s\n' "$1" "$((SECONDS - began))" "$result" | tee "$scratch/$1.result" >>"$scratch/summary"
	printf '== %s: %s after %d s\n' "$1" "$result" "$((SECONDS - began))"
}

# run_plan RUNNER NAME... calls RUNNER for each named step, as three arrays of the script say:
#
#	in_turn   these steps run one after the other
#	beside    these run meanwhile, at a low priority, so they use the time in which tests wait. They must
#	          install nothing, and write nothing into the repository
#	alone     these run last, because they need an idle machine
# shellcheck disable=SC2154 # The script sets the arrays.
run_plan() {
	local runner=$1 named=" ${*:2} "
	set -m # The background gets a process group, so that an interrupt can end all of it.
	(
		lane=$BASHPID
		renice -n 10 -p "$lane" >/dev/null
		run_named "${beside[@]}"
	) </dev/null >"$scratch/beside.log" 2>&1 &
	background=$!
	set +m
	run_named "${in_turn[@]}"

	wait "$background"
	background=''
	cat "$scratch/beside.log"
	run_named "${alone[@]}"
}

# run_named NAME... is a part of run_plan, and uses its variables.
run_named() {
	local step
	for step; do
		[[ $named != *" $step "* ]] || "$runner" "$step"
	done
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
	local failed
	printf '\n%s\n%-16s %5d s\n' "$(cat "$scratch/summary")" total "$SECONDS"
	cat "$scratch"/*.not-checked 2>/dev/null || true
	prefer_pinned_go
	uses_pinned_go || echo "NOT CHECKED: the pinned Go, because the steps used Go $(go_release); $(go_remedy)"
	failed=$(awk '$4 == "FAILED" { printf " %s", $1 }' "$scratch/summary")
	[ -z "$failed" ] || { echo "FAILED. To repeat: $0$failed" && exit 1; }
}
