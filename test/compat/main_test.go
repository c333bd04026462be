package compat

import (
	"os"
	"slices"
	"testing"

	caddycmd "github.com/caddyserver/caddy/v2/cmd"
	_ "github.com/caddyserver/caddy/v2/modules/caddyhttp/caddyauth" // the logins of init
	_ "github.com/caddyserver/caddy/v2/modules/logging"             // a log in a file
	_ "github.com/caddyserver/caddy/v2/modules/metrics"             // the admin endpoint's /metrics

	_ "github.com/caddylock/caddylock" // registers the lock plugin
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/conformance/godriver"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/leaks"
)

// currentDriver runs the conformance driver of the current Go client.
var currentDriver = []string{os.Args[0], "go-driver"}

func TestMain(m *testing.M) {
	if slices.Equal(os.Args, currentDriver) {
		godriver.Main()
		return
	}
	if clustertest.IsCaddy() {
		clustertest.AnswerLeakProbe()
		caddycmd.Main()
		return
	}
	effort.RaiseParallelism()
	leaks.Main(m)
}
