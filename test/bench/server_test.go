package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	caddycmd "github.com/caddyserver/caddy/v2/cmd"

	_ "github.com/caddylock/caddylock" // registers the lock plugin
	"github.com/caddylock/caddylock/test/ports"
)

const roleServer = "server"

// serveLocks runs Caddy as its command line would. It does not return while
// Caddy serves.
func serveLocks() {
	os.Args = []string{"caddy", "run", "--config", os.Getenv(configVariable), "--adapter", "caddyfile"}
	caddycmd.Main()
}

// caddyfile is the configuration that is measured: every option of the lock that is
// not named has its default.
const caddyfile = `{
	admin off
	persist_config off
	lock {
		%s
	}
	layer4 {
		%s {
			route {
				lock
			}
		}
		%s
	}
}
`

// startServer starts a lock server that is alone.
func startServer(b *testing.B) *process {
	b.Helper()
	return startNode(b, ports.Free(b), "")
}

// startNode starts a lock server with storage of its own, and perhaps more listeners.
func startNode(b *testing.B, addr, options string, listeners ...string) *process {
	b.Helper()
	home := b.TempDir()
	config := filepath.Join(home, "Caddyfile")
	if err := os.WriteFile(config, fmt.Appendf(nil, caddyfile, options, addr, strings.Join(listeners, "\n")), 0o600); err != nil {
		b.Fatal(err)
	}
	return startProcess(b, roleServer, addr,
		configVariable+"="+config,
		"XDG_DATA_HOME="+filepath.Join(home, "data"),
		"XDG_CONFIG_HOME="+filepath.Join(home, "config"))
}
