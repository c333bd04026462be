package environ

import (
	"os"
	"testing"
)

func TestOnlyVariablesOfTheProductAreRemoved(t *testing.T) {
	for name, want := range map[string]bool{
		"LOCK_ADDR": false, "CADDY_ADMIN": false, "NOTIFY_SOCKET": false, "CADDYLOCK_BINARY": true, "HTTPS_PROXY": true,
	} {
		t.Setenv(name, "mine")
		isolate()
		if _, stays := os.LookupEnv(name); stays != want {
			t.Errorf("%s stays: got %t, want %t", name, stays, want)
		}
	}
}

func TestLoopbackIsAddedToTheHostsWithoutAProxy(t *testing.T) {
	for before, want := range map[string]string{"": loopback, ".example": ".example," + loopback, "*": "*"} {
		t.Setenv("no_proxy", "")
		t.Setenv("NO_PROXY", before)
		isolate()
		if got := os.Getenv("no_proxy"); got != want {
			t.Errorf("with %q: got %q, want %q", before, got, want)
		}
	}
}
