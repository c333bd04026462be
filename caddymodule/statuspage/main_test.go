package statuspage

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig"
	caddycmd "github.com/caddyserver/caddy/v2/cmd"
	_ "github.com/caddyserver/caddy/v2/modules/standard"
	"github.com/caddyserver/certmagic"
	_ "github.com/mholt/caddy-l4"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/environ"
	"github.com/caddylock/caddylock/test/ports"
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

func adapt(config string) ([]byte, error) {
	json, _, err := caddyconfig.GetAdapter("caddyfile").Adapt([]byte(config), map[string]any{"filename": "Caddyfile"})
	return json, err
}

// site starts a single node and an HTTP site with the given directives, and returns their
// addresses. A process has only one Caddy, so these tests cannot run in parallel.
func site(t *testing.T, directives string) (locks, url string) {
	t.Helper()
	return siteWith(t, "", directives)
}

// siteWith is like site, with options for the lock block.
func siteWith(t *testing.T, options, directives string) (locks, url string) {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"HOME", "XDG_DATA_HOME", "XDG_CONFIG_HOME"} {
		t.Setenv(name, dir)
	}
	clustertest.WantNoLeaks(t)
	caddy.DefaultStorage = &certmagic.FileStorage{Path: caddy.AppDataDir()}
	caddy.ConfigAutosavePath = filepath.Join(dir, "autosave.json")
	locks, addr := ports.Free(t), ports.Free(t)
	json, err := adapt(fmt.Sprintf(`
{
	admin off
	lock {
		%s
	}
	layer4 {
		%s {
			route {
				lock
			}
		}
	}
}
http://%s {
	%s
}`, options, locks, addr, directives))
	if err != nil {
		t.Fatal(err)
	}
	if err := caddy.Load(json, true); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { clustertest.StopIdle(t, caddy.Stop) })
	return locks, "http://" + addr
}
