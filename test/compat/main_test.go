package compat

import (
	"testing"

	caddycmd "github.com/caddyserver/caddy/v2/cmd"
	_ "github.com/caddyserver/caddy/v2/modules/caddyhttp/caddyauth" // the logins of init
	_ "github.com/caddyserver/caddy/v2/modules/logging"             // a log in a file
	_ "github.com/caddyserver/caddy/v2/modules/metrics"             // the admin endpoint's /metrics

	_ "github.com/caddylock/caddylock" // registers the lock plugin
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/leaks"
)

func TestMain(m *testing.M) {
	if clustertest.IsCaddy() {
		clustertest.AnswerLeakProbe()
		caddycmd.Main()
		return
	}
	effort.RaiseParallelism()
	leaks.Main(m)
}
