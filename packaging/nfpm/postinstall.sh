#!/bin/sh
# Starts the service after an installation, and restarts it after an upgrade if it was running.
# Problems with the service do not fail the script, because a half-configured package would block
# the package manager.
set -e

CONFIG=/etc/caddylock/Caddyfile
DATA=/var/lib/caddylock
SOCKET=/run/caddylock/admin.sock
OWN_UNIT=/etc/systemd/system/caddylock.service
# This file exists from installation to removal. dpkg's arguments cannot replace it, because they
# are the same for an upgrade and for an installation after a removal.
INSTALLED=/var/lib/misc/caddylock.installed

say() { echo "caddylock: $*"; }

# last_error prints the message of the last error in Caddy's output.
last_error() {
	sed -nE 's/^Error: /  /p; s/^\{"level":"error",.*"msg":"(([^"\\]|\\.)*)".*/  \1/p' | tail -n 1
}

# allowed ACTION asks the machine's policy whether packages may start or restart services.
allowed() {
	code=0
	[ ! -x /usr/sbin/policy-rc.d ] || /usr/sbin/policy-rc.d caddylock.service "$1" || code=$?
	[ "$code" = 101 ] || return 0
	say "policy-rc.d forbids the package to $1 the service. Run: systemctl $1 caddylock"
	return 1
}

# stays_up succeeds if the service's process still runs after a moment. Caddy tells systemd that it
# is ready even if it cannot load its configuration, and exits right afterwards.
stays_up() {
	pid=$(systemctl show --property MainPID --value caddylock.service)
	sleep 1
	[ -e "/proc/$pid" ]
}

# launch ACTION starts or restarts the service, and reports the result.
launch() {
	since=$(date +%s)
	if systemctl "$1" caddylock.service 2>/dev/null && stays_up; then
		say "the service is running. Try: caddylock ping"
		return
	fi
	say "the service failed to $1:"
	journalctl --sync || true
	journalctl --unit caddylock.service --since "@$since" --output cat | last_error
	say "systemd keeps trying. See $CONFIG and: journalctl -u caddylock"
}

# validate checks the configuration with the service's user and environment.
validate() {
	systemd-run --quiet --wait --pipe --collect --uid caddylock \
		--property EnvironmentFile=-/etc/caddylock/environment \
		--property "Environment=$(systemctl show --property Environment --value caddylock.service)" \
		caddylock-server validate --config "$CONFIG" --adapter caddyfile </dev/null
}

upgrade() {
	if ! output=$(validate 2>&1); then
		say "the old version keeps running, because the new one rejects $CONFIG:"
		echo "$output" | last_error
		say "correct the file, then run: systemctl restart caddylock"
		return
	fi
	# The old version has the same certificates, so a bad one is no reason to keep it running.
	printf '%s\n' "$output" | sed -nE 's/.*"certificate-rejected".*"error": ?"(([^"\\]|\\.)*)".*/caddylock: warning: \1/p'

	# A stopping node hands off too, but only drain waits for a standby that is catching up. Without
	# a standby, drain fails and the restart saves the locks.
	if output=$(caddylock drain --address "unix/$SOCKET" 2>/dev/null); then
		say "$output"
	fi
	launch restart
}

# dpkg also runs this script to undo a failed step.
case $1 in abort-upgrade | abort-deconfigure) exit ;; esac

first=false
[ -e "$INSTALLED" ] || first=true
mkdir -p "${INSTALLED%/*}"
touch "$INSTALLED"

if [ "$(readlink "$OWN_UNIT")" = /dev/null ]; then
	say "the service is masked, so it was not started."
	exit
elif [ -f "$OWN_UNIT" ] && ! grep -q caddylock-server "$OWN_UNIT"; then
	say "$OWN_UNIT runs another binary, so the service was left alone. To use this package's server, run:"
	echo "  rm $OWN_UNIT && systemctl reenable caddylock && systemctl restart caddylock"
	exit
fi

if $first && command -v systemctl >/dev/null; then
	systemctl --quiet enable caddylock.service || say "the service could not be enabled."
fi
if [ ! -d /run/systemd/system ]; then
	install -d -m 0700 -o caddylock -g caddylock "$DATA"
	say "systemd is not running, so the service was not started. To run the server without it:"
	echo "  install -d -o caddylock ${SOCKET%/*} && runuser -u caddylock -- env XDG_DATA_HOME=$DATA caddylock-server run --config $CONFIG"
	exit
fi

systemctl daemon-reload || true
if systemctl --quiet is-active caddylock.service; then
	if allowed restart; then upgrade; fi
elif $first; then
	if allowed start; then launch start; fi
else
	say "the service was not running, so it was not restarted."
fi
