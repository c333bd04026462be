package caddymodule_test

// Documentation snippets use the lock_status directive.
import _ "github.com/caddylock/caddylock/caddymodule/statuspage"
