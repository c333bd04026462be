package caddymodule_test

// These are the imports that "xcaddy build --with github.com/caddylock/caddylock" generates. Add no
// others, so that the tests fail if a documented Caddyfile needs a module that this build lacks.
import (
	_ "github.com/caddyserver/caddy/v2/modules/standard"

	_ "github.com/caddylock/caddylock"
)
