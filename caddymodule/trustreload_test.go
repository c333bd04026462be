package caddymodule

import (
	"crypto/x509"
	"testing"

	"github.com/caddylock/caddylock/caddymodule/internal/listeners"
)

// Caddy starts the new lock app before it knows whether the other apps will start.
func TestRemovalOfACAIsFinalOnlyAfterTheOldAppHasStopped(t *testing.T) {
	freshDirs(t)
	h, ca := newHost(), newAuthority(t)
	with, without := newApp(t, h), newApp(t, h)
	with.tls.listeners = []listeners.ClientCAs{{Pools: []*listeners.Trust{{Pool: ca.pool()}}}}
	conn := &connTrust{accepter: &Handler{host: h, app: with}, chains: [][]*x509.Certificate{{new(x509.Certificate), ca.cert}}}
	for i, step := range []struct {
		do             func(*App) error
		app            *App
		removed, final bool
	}{
		{h.add, with, false, false},
		{h.add, without, true, false}, // a reload that fails
		{h.remove, without, false, false},
		{h.add, without, true, false}, // a reload that succeeds
		{h.remove, with, true, true},
	} {
		must(t, step.do(step.app))
		if removed, final := conn.CARemoved(); removed != step.removed || final != step.final {
			t.Errorf("after step %d, removed is %t and final is %t", i, removed, final)
		}
	}
	must(t, h.remove(without))
}
