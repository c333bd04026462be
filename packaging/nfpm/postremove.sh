#!/bin/sh
# Even a purge leaves the data and its user. Without the stored generation, only the clock would
# keep the tokens of a later installation above the earlier ones.
set -e

case $1 in remove | 0) ;; *) exit 0 ;; esac

if [ -d /run/systemd/system ]; then
	systemctl daemon-reload || true
fi
if [ -d /var/lib/caddylock ]; then
	echo "caddylock: the data in /var/lib/caddylock and the user caddylock were kept."
fi
