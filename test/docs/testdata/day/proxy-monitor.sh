#!/bin/sh
# A monitor polls a route that always fails, beside a pool that refuses to wait. No back end idles for that.
needs curl
cat >Caddyfile <<'END'
{
	admin unix/admin.sock
	persist_config off
}

http://site {
	bind unix/site.sock
	lock /chat billing/monitored {
		per_upstream
		wait try
		servers {env.LOCK_ADDR}
		tls {
			ca {env.LOCK_TLS_CA}
		}
		access_token {env.LOCK_ACCESS_TOKEN}
	}
	reverse_proxy unix/a.sock unix/b.sock {
		lb_policy lock
	}
}

http:// {
	bind unix/a.sock unix/b.sock
	respond /metrics 500
	respond answered
}
END
caddy start >>log 2>&1
: >log

curl -sS --unix-socket site.sock 'http://site/metrics?poll=[1-20]'
await answered curl -sS --unix-socket site.sock http://site/chat
sed -En '/"level":"(warn|error)".*"logger":"[a-z.]*lock/p' log
