#!/bin/sh
# Programs without a library take every kind of lock over HTTP.
needs curl
http POST 'billing/invoices?lease=10m'
token=$(field token)
http POST 'billing/invoices?wait=50ms'
http GET billing/invoices
http PATCH "billing/invoices?token=$token&lease=10m"
http DELETE "billing/invoices?token=$token"
# > 200
# > 409
# > 200
# > 200
# > 204

for request in 'billing/prices?shared' 'billing/mailers?limit=2' '?any=billing/phone/%7B0..1%7D'; do
	http POST "$request&lease=10m"
	http DELETE "$(field key)?token=$(field token)"
done | xargs
# > 200 204 200 204 200 204

# A monitored job lets its lease run out.
http POST 'billing/by-http?lease=1s'
# > 200
await free caddylock query billing/by-http
healthy
