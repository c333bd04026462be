#!/bin/sh
# Short commands, without the tap. They may exit while they still dial a standby.
# shellcheck source=/dev/null
. "$DIR/teams/billing/client.env"
caddylock run billing/hello -- true
caddylock ping --ready >/dev/null
caddylock ls >/dev/null
caddylock history billing/hello >answer 2>&1
