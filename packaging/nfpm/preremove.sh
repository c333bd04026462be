#!/bin/sh
# Stops the service before a removal. The server hands off or saves its locks when it stops.
set -e

# For a removal, dpkg passes "remove" and rpm the number of versions that remain.
case $1 in remove | 0) ;; *) exit 0 ;; esac

rm -f /var/lib/misc/caddylock.installed

# A unit that was installed by hand for another binary does not belong to this package.
unit=/etc/systemd/system/caddylock.service
if [ -f "$unit" ] && ! grep -q caddylock-server "$unit"; then
	exit 0
fi
if [ -d /run/systemd/system ]; then
	systemctl stop caddylock.service || true
fi
if command -v systemctl >/dev/null; then
	systemctl --quiet disable caddylock.service || true
fi
