#!/bin/sh
# Creates the service's user and group before the files that belong to them are unpacked.
set -e

getent group caddylock >/dev/null || groupadd --system caddylock
getent passwd caddylock >/dev/null ||
	useradd --system --gid caddylock --home-dir /var/lib/caddylock --shell /usr/sbin/nologin \
		--comment 'caddylock lock server' caddylock
