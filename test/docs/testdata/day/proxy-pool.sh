#!/bin/sh
# A Caddy of the team falls back to a pool of back ends. The pool passes on the first status, and keeps its
# connections alive although it has a read_timeout.
needs curl
cat >Caddyfile <<'END'
{
	admin unix/admin.sock
	persist_config off
}

http://site {
	bind unix/site.sock
	lock billing/fleet {
		per_upstream
		servers {env.LOCK_ADDR}
		tls {
			ca {env.LOCK_TLS_CA}
		}
		access_token {env.LOCK_ACCESS_TOKEN}
	}
	reverse_proxy unix/back.sock {
		rewrite /busy
		handle_response {
			reverse_proxy unix/back.sock {
				lb_policy lock
				header_up Earlier {rp.status_code}
				transport http {
					read_timeout 1m
				}
			}
		}
	}
}

http:// {
	bind unix/back.sock
	respond /busy 429
	respond "earlier={header.Earlier} connection={header.Connection}"
}
END
caddy start >>log 2>&1
: >log

curl -sS --unix-socket site.sock -w '\n' http://site/chat
# > earlier=429 connection=
sed -En '/"level":"(warn|error)".*"logger":"[a-z.]*lock/p' log
