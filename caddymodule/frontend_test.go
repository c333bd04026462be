package caddymodule

import (
	"net"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/testnode"
)

func TestRequestLeaseIsTheLongestOfTheDirectivesUnlessThereIsADoor(t *testing.T) {
	t.Parallel()
	short, long, api := &FrontEnd{requestLease: time.Second}, &FrontEnd{requestLease: time.Hour}, new(FrontEnd)
	for name, c := range map[string]struct {
		app  *App
		want time.Duration
	}{
		"no handler": {new(App), client.DefaultLease},
		"directives": {&App{frontEnds: []*FrontEnd{short, long, short}}, time.Hour},
		"lock_api":   {&App{frontEnds: []*FrontEnd{short, api}}, 0},
		"listener":   {&App{frontEnds: []*FrontEnd{short}, hasHandler: true}, 0},
	} {
		if got := c.app.requestLease(); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

// In a reload, Caddy may start a door's server before the lock app that would tell the node.
func TestFirstConnectionThroughADoorEndsTheNodesPrivacy(t *testing.T) {
	t.Parallel()
	dial := func(t *testing.T, f *FrontEnd) {
		conn, err := f.Dial(t.Context(), replication.Caller{})
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.Close()
	}

	for name, c := range map[string]struct {
		connect      func(*testing.T, *host)
		staysPrivate bool
	}{
		"directive": {func(t *testing.T, h *host) { dial(t, &FrontEnd{host: h, requestLease: time.Second}) }, true},
		"lock_api":  {func(t *testing.T, h *host) { dial(t, &FrontEnd{host: h}) }, false},
		"listener": {func(_ *testing.T, h *host) {
			near, far := net.Pipe()
			_ = near.Close()
			_ = h.serve(far)
		}, false},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHost()
			testnode.Run(t, h.node.Load(), func(s *replication.Settings) { s.Options.RequestLease = time.Second })
			c.connect(t, h)
			if options := h.node.Load().Options(); options.Private() != c.staysPrivate {
				t.Errorf("private is %t", options.Private())
			}
		})
	}
}

// A listener whose port is taken fails the reload after the lock app has started.
func TestDoorOfAReloadWaitsUntilTheOldAppHasStopped(t *testing.T) {
	freshDirs(t)
	h := newHost()
	site, server := appIn(t, h, 1), appIn(t, h, 2)
	site.settings.options.RequestLease = time.Second
	for i, step := range []struct {
		do        func(*App) error
		app       *App
		isPrivate bool
	}{
		{h.add, site, true},
		{h.add, server, true}, // a reload that fails
		{h.remove, server, true},
		{h.add, server, true}, // a reload that succeeds
		{h.remove, site, false},
	} {
		must(t, step.do(step.app))
		if options := h.node.Load().Options(); options.Private() != step.isPrivate {
			t.Errorf("after step %d, private is %t", i, options.Private())
		}
	}
	must(t, h.remove(server))
}
