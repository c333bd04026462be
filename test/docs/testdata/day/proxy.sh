#!/bin/sh
# A Caddy of the team limits an endpoint with the directive lock.
needs curl
cat >Caddyfile <<'END'
{
	admin unix/admin.sock
	persist_config off
}

http:// {
	bind unix/site.sock
	lock billing/model {
		limit 2
		servers {env.LOCK_ADDR}
		tls {
			ca {env.LOCK_TLS_CA}
		}
		access_token {env.LOCK_ACCESS_TOKEN}
	}
	respond /broken 500
	respond 200
}
END
caddy start >>log 2>&1
: >log

for path in chat broken chat; do
	curl -sS --unix-socket site.sock -w '%{http_code}\n' "http://localhost/$path"
done
# > 200
# > 500
# > 200
await free caddylock query billing/model
sed -En '/"level":"(warn|error)".*"logger":"[a-z.]*lock/p' log
