package client_test

import (
	"context"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
)

func TestNewRejectsBadAddressesAndOptions(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		net := newFakeNet()
		for _, addrs := range [][]string{nil, {}, {""}, {"a.test:7301", ""}, {"a.test:7301,"}, {"unix/"}, {"a b:1:2"}} {
			if c, err := newClient(t, addrs, client.WithDialer(net.dial)); err == nil {
				t.Errorf("%q was accepted, want an error", addrs)
				_ = c.Close(t.Context())
			}
		}
		for name, opt := range map[string]client.Option{
			"TLS": client.WithTLS(nil), "dialer": client.WithDialer(nil), "logger": client.WithLogger(nil),
			"ping": client.WithPing(0, time.Second), "dial timeout": client.WithDialTimeout(0),
			"unavailable": client.WithUnavailableAfter(-1),
		} {
			if c, err := newClient(t, []string{nodeA}, client.WithDialer(net.dial), opt); err == nil {
				t.Errorf("a bad %s was accepted, want an error", name)
				_ = c.Close(t.Context())
			}
		}
	})
}

// A program that splits a list at its commas leaves spaces in the elements.
func TestEveryAddressOfListIsDialled(t *testing.T) {
	t.Parallel()
	for _, addrs := range [][]string{
		strings.Split("a.test:7301, b.test:7301", ","), strings.Fields("a.test:7301, b.test:7301"), {"a.test,b.test"},
		{"a.test:7301", "A.test:7301", "tcp://b.test:7301\r\n", " b.test"},
	} {
		synctest.Test(t, func(t *testing.T) {
			net := newFakeNet()
			c, err := newClient(t, addrs, client.WithDialer(net.dial))
			if err != nil {
				t.Fatalf("%q: %v", addrs, err)
			}
			synctest.Wait()
			_ = c.Close(t.Context())
			var dialled []string
			for _, d := range net.dials {
				dialled = append(dialled, d.addr)
			}
			slices.Sort(dialled)
			if want := []string{"a.test:7301", "b.test:7301"}; !slices.Equal(dialled, want) {
				t.Errorf("%q: got dials to %q, want %q", addrs, dialled, want)
			}
		})
	}
}

func TestDuplicateAddressIsLogged(t *testing.T) {
	t.Parallel()
	hang := func(ctx context.Context, _, _ string) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	for list, want := range map[string]int{"a.test,b.test": 0, "a.test,A.test:7301": 1} {
		synctest.Test(t, func(t *testing.T) {
			var log logRecorder
			c, err := newClient(t, []string{list}, client.WithDialer(hang), logTo(log.add))
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			checkEqual(t, "log lines for "+list, log.len(), want)
			_ = c.Close(t.Context())
		})
	}
}

func TestCustomDialerGetsUnusualAddressUnchanged(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const odd = "zone/a!b:primary"
		net := newFakeNet()
		c, err := newClient(t, []string{odd}, client.WithDialer(net.dial))
		if err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		_ = c.Close(t.Context())
		if len(net.dials) == 0 || net.dials[0].addr != odd {
			t.Errorf("got dials %v, want %q first", net.dials, odd)
		}
		if _, err := newClient(t, []string{odd}); err == nil || !strings.Contains(err.Error(), "cannot be in an address") {
			t.Errorf("default dialer: got %v, want an address error", err)
		}
	})
}

func TestUnixSocketIsDialledByPath(t *testing.T) {
	t.Parallel()
	for _, path := range []string{"/run/lock.sock", "/run/lock,a.sock"} {
		simulate(t, []string{path}, func(t *testing.T, fx *fixture) {
			fx.locked(func() { fx.active = "unix/" + path; fx.nodes[path].addr = fx.active })
			c := fx.client([]string{"unix/" + path})
			fx.release(fx.acquire(c, "k"))
			if d := fx.allDials()[0]; d.network != "unix" || d.addr != path {
				t.Errorf("dialled %s %s, want unix %s", d.network, d.addr, path)
			}
		})
	}
}
