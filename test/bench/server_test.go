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

// serveLocks is the main function of the lock server's process.
func serveLocks() {
	os.Args = []string{"caddy", "run", "--config", os.Getenv(configVariable), "--adapter", "caddyfile"}
	caddycmd.Main()
}

// caddyfile is a format for the lock options, the address and further listeners.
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

// startServer starts a single node with default options.
func startServer(b *testing.B) *process {
	b.Helper()
	return startNode(b, ports.Free(b), "")
}

// startNode starts a lock server with its own data directory.
func startNode(b *testing.B, addr, options string, listeners ...string) *process {
	b.Helper()
	return startCaddy(b, addr, fmt.Sprintf(caddyfile, options, addr, strings.Join(listeners, "\n")))
}

// startCaddy is like startNode for a whole Caddyfile.
func startCaddy(b *testing.B, addr, text string) *process {
	b.Helper()
	home := b.TempDir()
	config := filepath.Join(home, "Caddyfile")
	check(b, os.WriteFile(config, []byte(text), 0o600))
	return startProcess(b, roleServer, addr,
		configVariable+"="+config,
		"XDG_DATA_HOME="+filepath.Join(home, "data"),
		"XDG_CONFIG_HOME="+filepath.Join(home, "config"))
}
