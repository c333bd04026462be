#!/bin/sh
# Migrates the database, and then starts the application. Use it as the entry point of every replica:
#
#   LOCK_ADDR=lock1,lock2,lock3 ./migrate-and-start.sh my-server --port 8000
#
# If the migration fails or the lock is lost, the script exits and the application does not start.
set -eu

# --wait 15m              Wait this long for the migrations of other replicas.
# --unavailable-after 2m  Wait this long for a lock server, which may be starting too.
# --lease 2m              Keep the lock through a network failure of a minute.
caddylock run shop/migrate --wait 15m --unavailable-after 2m --lease 2m -- /usr/local/bin/migrate

exec "$@"
