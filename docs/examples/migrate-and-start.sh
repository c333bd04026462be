#!/bin/sh
# Migrates the database, and then starts the application. Use it as the entry point of every replica:
#
#   ./migrate-and-start.sh my-server --port 8000
#
# If the migration fails, the lock is lost or the script is stopped, the application does not start.
# The tool must commit each migration together with its version row; see README.md.
set -e

# Passes TERM to caddylock, which forwards it and releases the lock when the tool has exited.
stop() {
	trap '' TERM INT
	kill -TERM $! 2>/dev/null || true
	wait
	exit "$1"
}
trap 'stop 143' TERM
trap 'stop 130' INT

# This runs in the background, because a shell delays its traps until a foreground command ends.
#
# --wait 15m  Wait this long for the migrations of other replicas, and for a lock server that starts late.
# --lease 2m  Keep the lock through a network failure of a minute.
caddylock run billing/migrate --envfile /etc/billing/client.env --wait 15m --lease 2m -- /usr/local/bin/migrate &
wait $!

exec "$@"
