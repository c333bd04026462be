package browsertest

import (
	"os"
	"testing"

	caddycmd "github.com/caddyserver/caddy/v2/cmd"
	_ "github.com/caddyserver/caddy/v2/modules/standard"

	_ "github.com/caddylock/caddylock"
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/environ"
)

func TestMain(m *testing.M) {
	if clustertest.IsCaddy() {
		clustertest.AnswerLeakProbe()
		caddycmd.Main()
		return
	}
	environ.Isolate()
	os.Exit(m.Run())
}
