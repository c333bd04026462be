package docs

import (
	"os"
	"path/filepath"
	"testing"

	caddycmd "github.com/caddyserver/caddy/v2/cmd"
	_ "github.com/caddyserver/caddy/v2/modules/standard"

	_ "github.com/caddylock/caddylock"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/commands"
	"github.com/caddylock/caddylock/test/conformance/godriver"
	"github.com/caddylock/caddylock/test/effort"
)

const module = "github.com/caddylock/caddylock"

// Under the name caddy, the test binary is the program that xcaddy builds with this module alone.
// Under the name caddylock, it is that command, and under go-driver the driver of the Go client.
func TestMain(m *testing.M) {
	switch name := filepath.Base(os.Args[0]); name {
	case "caddy":
		caddycmd.Main()
	case "caddylock":
		os.Exit(cli.ExitCode(commands.NewProgram(cli.NewSystem(name), "").Execute()))
	case "go-driver":
		godriver.Main()
	default:
		effort.RaiseParallelism()
		m.Run()
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
