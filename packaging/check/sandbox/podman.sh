#!/usr/bin/env bash
# Runs a command in a sandbox in which docker-compose talks to podman. IMAGES is a folder that
# images.sh has filled.
#
#	podman.sh IMAGES COMMAND…
set -euo pipefail
# shellcheck source=packaging/check/sandbox/sandbox.sh
. "$(dirname "$0")/sandbox.sh"
enter_sandbox "$@"

export DOCKER_HOST=unix://$HOME/podman.sock
for image in "$1"/*.tar; do podman load --quiet --input "$image"; done
start podman system service --time 0 "$DOCKER_HOST"
await podman --url "$DOCKER_HOST" version

CADDYLOCK_SANDBOX=podman "${@:2}"
