package caddymodule

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/ports"
)

// home is the home of a single node, with the address of its lock listener.
type home struct {
	*caddytest.Home
	t    *testing.T
	addr string
}

// process is a server in a home.
type process struct {
	*caddytest.Server
	t    *testing.T
	home *home
}

// newHome returns a home that checks its servers for leaks when the test ends. The test's clients
// are closed by then, including those that are older than a process.
func newHome(t *testing.T) *home {
	t.Helper()
	h := &home{addr: ports.Free(t), Home: caddytest.NewHome(t), t: t}
	t.Cleanup(func() { clustertest.AwaitNoLeaks(t, h.CheckLeaks) })
	return h
}

// config returns a Caddyfile that serves locks without TLS and has an admin endpoint.
func (h *home) config(lockOptions string, more ...string) string {
	return strings.Replace(plainConfig(h.addr, lockOptions, more...), "admin off", "admin "+h.Admin(), 1)
}

// start runs caddy with a Caddyfile.
func (h *home) start(config string, prepare ...func(*exec.Cmd)) *process {
	h.t.Helper()
	return &process{Server: h.Launch(h.Write(config), prepare...), t: h.t, home: h}
}

// serve is like start, but waits until the lock server answers.
func (h *home) serve(config string, prepare ...func(*exec.Cmd)) *process {
	h.t.Helper()
	p := h.start(config, prepare...)
	p.AwaitReady(h.addr)
	return p
}
