package caddymodule

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/test/clustertest"
)

func TestAConfigurationWhoseListenerFailsLeavesNoOtherOneOpen(t *testing.T) {
	addr, refused := clustertest.FreeAddr(t), clustertest.FreeAddr(t)
	run(t, plain(addr, ""))
	impossible := filepath.Join(t.TempDir(), "no folder", "lock")
	config := fmt.Sprintf(`{
	admin off
	layer4 {
		%s {
			route {
				lock
			}
		}
		"unix/%s" {
			route {
				lock
			}
		}
	}
}`, refused, impossible)
	for range randomOrders {
		if err := load(config); err == nil || !strings.Contains(err.Error(), "layer4 app module: start: ") {
			t.Fatalf("loading a configuration with a listener that cannot be: %v", err)
		}
		wantNothingAt(t, refused)
	}
	wantLocks(speak(t, addr))
}

// Caddy then has started all apps, and stops none.
func TestAConfigurationRefusedAfterItsAppsStartedListensNoMore(t *testing.T) {
	addr, refused := clustertest.FreeAddr(t), clustertest.FreeAddr(t)
	run(t, plain(addr, ""))
	config, err := adapt(plain(refused, ""))
	if err != nil {
		t.Fatal(err)
	}
	refusal := caddy.Load([]byte(strings.Replace(string(config), `"disabled":true`, failingLoad, 1)), true)
	if refusal == nil || !strings.Contains(refusal.Error(), "loading dynamic config") {
		t.Fatalf("loading a configuration that loads another one from nowhere: %v", refusal)
	}
	wantNothingAt(t, refused)
	wantLocks(speak(t, addr))
}

func wantNothingAt(t *testing.T, addr string) {
	t.Helper()
	if conn, err := net.Dial("tcp", addr); err == nil {
		_ = conn.Close()
		t.Fatal("the refused configuration listens")
	}
}
