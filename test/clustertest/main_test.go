package clustertest

import (
	"testing"

	caddycmd "github.com/caddyserver/caddy/v2/cmd"
	_ "github.com/caddyserver/caddy/v2/modules/logging" // a log in a file
	_ "github.com/caddyserver/caddy/v2/modules/metrics" // the admin endpoint's /metrics

	_ "github.com/caddylock/caddylock" // registers the lock plugin
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/leaks"
)

func TestMain(m *testing.M) {
	if IsCaddy() {
		AnswerLeakProbe()
		caddycmd.Main()
		return
	}
	effort.RaiseParallelism()
	leaks.Main(m)
}

// skipUnlessFull leaves a rolling restart of a whole cluster to the step "compatibility" of .ci/run.
func skipUnlessFull(t *testing.T) {
	t.Helper()
	if isQuick := effort.Of(true, false); isQuick {
		t.Skip("restarts many processes; set CADDYLOCK_FULL_TESTS=1")
	}
}
