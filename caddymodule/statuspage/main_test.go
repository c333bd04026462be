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
)

func TestMain(m *testing.M) {
	if clustertest.IsCaddy() {
		clustertest.AnswerLeakProbe()
		caddycmd.Main()
		return
	}
	os.Exit(m.Run())
}

func adapt(config string) ([]byte, error) {
	json, _, err := caddyconfig.GetAdapter("caddyfile").Adapt([]byte(config), map[string]any{"filename": "Caddyfile"})
	return json, err
}

// site is a node without peers that has a site with these directives. It returns where
// both are. Caddy is one per process, so such tests cannot be parallel.
func site(t *testing.T, directives string) (locks, url string) {
	t.Helper()
	return siteWith(t, "", directives)
}

// siteWith is a site of a node with these options of lock.
func siteWith(t *testing.T, options, directives string) (locks, url string) {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"HOME", "XDG_DATA_HOME", "XDG_CONFIG_HOME"} {
		t.Setenv(name, dir)
	}
	clustertest.WantNoLeaks(t)
	caddy.DefaultStorage = &certmagic.FileStorage{Path: caddy.AppDataDir()}
	caddy.ConfigAutosavePath = filepath.Join(dir, "autosave.json")
	locks, addr := clustertest.FreeAddr(t), clustertest.FreeAddr(t)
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
