#!/bin/sh
# A pipeline holds one lock over several steps.
token=$(caddylock acquire billing/prod --lease 5m)
caddylock run billing/prod --token "$token" --lease 5m -- echo migrated
# > migrated
caddylock release billing/prod "$token"
