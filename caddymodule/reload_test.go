package caddymodule

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

func TestLayer4AloneServesLocks(t *testing.T) {
	addr := ports.Free(t)
	run(t, `{
	admin off
	layer4 {
		`+addr+` {
			route {
				lock
			}
		}
	}
}`)
	wantLocks(nodetest.Dial(t, addr))
}

// Guards against the bug in https://github.com/mholt/caddy-l4/issues/445 and
// https://github.com/mholt/caddy-ratelimit/pull/101
func TestAllListenersServeTheSameLocks(t *testing.T) {
	first, second := ports.Free(t), ports.Free(t)
	run(t, `{
	admin off
	layer4 {
		`+first+` {
			route {
				lock
			}
		}
		`+second+` {
			route {
				lock
			}
		}
	}
}`)
	a, b := nodetest.Dial(t, first), nodetest.Dial(t, second)
	token := a.Acquire("60", "k")
	b.ExpectHolder(token, "k")
	b.Release(token, "k")
	a.ExpectHolder(nodetest.Free, "k")
}

func TestReloadAppliesOptionsToOpenConnections(t *testing.T) {
	addr := ports.Free(t)
	run(t, plainConfig(addr, "max_lease 1h"))
	s := nodetest.Dial(t, addr)
	s.Acquire("3600", "before")
	mustLoad(t, plainConfig(addr, "max_lease 1m"))
	s.Expect("A 3600 0 after", "E A bad-lease after")
	mustLoad(t, plainConfig(addr, "max_lease 1h\nmax_key_bytes 3"))
	s.Expect("A 3600 0 long", "E A bad-key long")
	s.Acquire("3600", "key")
}

func TestReloadKeepsHolderAndOrderOfWaiters(t *testing.T) {
	addr := ports.Free(t)
	run(t, plainConfig(addr, "max_lease 1h"))
	holder := nodetest.Dial(t, addr)
	token := holder.Acquire("3600", "k")

	var waiters []*nodetest.Caller
	for range 3 {
		waiter := nodetest.Dial(t, addr)
		waiter.Send("A 3600 0 k")
		waiter.Expect("P", "P") // Now it is in the queue.
		waiters = append(waiters, waiter)
	}

	mustLoad(t, plainConfig(addr, "max_lease 2h"))
	for _, waiter := range waiters {
		holder.Expect("R "+token+" k", "R "+token+" k")
		token = nodetest.TokenOf(t, waiter.Receive())
	}
}

// lockApp is the JSON of a configuration without listeners.
func lockApp(options string, more ...string) string {
	apps := append([]string{fmt.Sprintf(`"lock": {%s}`, options)}, more...)
	return fmt.Sprintf(`{"admin": {"disabled": true}, "apps": {%s}}`, strings.Join(apps, ","))
}

// randomOrders is the number of repetitions that very likely covers both start orders of two apps.
// Caddy picks the order at random.
const randomOrders = 12

// Guards against the bug in https://github.com/caddyserver/caddy/issues/7067
func TestFailedReloadChangesNothing(t *testing.T) {
	for _, in := range []string{"provision", "start"} {
		t.Run(in, func(t *testing.T) {
			addr := ports.Free(t)
			run(t, plainConfig(addr, "max_lease 1h"))
			s, waiter := nodetest.Dial(t, addr), nodetest.Dial(t, addr)
			token := s.Acquire("3600", "k")
			waiter.Send("A 3600 0 k")
			waiter.Expect("P", "P") // now it is in the queue
			for range randomOrders {
				err := caddy.Load([]byte(lockApp(`"max_lease": "1m"`, failing(in))), true)
				if err == nil || !strings.Contains(err.Error(), errFailing.Error()) {
					t.Fatalf("loading the failing configuration: %v", err)
				}
				free := s.Acquire("3600", "free")
				s.Release(free, "free")
			}
			s.Release(token, "k")
			waiter.ReceiveGrant("k")
			if n, _ := hosts.References(nodeName); n != 1 {
				t.Errorf("there are %d references to the host, want one", n)
			}
		})
	}
}

// In this case Caddy cleans up started apps without stopping them.
func TestLateReloadFailureChangesNothing(t *testing.T) {
	addr := ports.Free(t)
	run(t, plainConfig(addr, "max_lease 1h"))
	s := nodetest.Dial(t, addr)
	config := strings.Replace(lockApp(`"max_lease": "1m"`), `"disabled": true`, failingLoad, 1)
	if err := caddy.Load([]byte(config), true); err == nil {
		t.Fatal("the configuration loaded, want an error")
	}
	s.Acquire("3600", "k")
	if n, _ := hosts.References(nodeName); n != 1 {
		t.Errorf("there are %d references to the host, want one", n)
	}
}

func TestFailedStartReleasesFileLock(t *testing.T) {
	freshDirs(t)
	h := newHost()
	app := &App{host: h, settings: settings{log: zap.NewNop()}} // no options: the node refuses to start
	if err := h.add(app); err == nil {
		t.Fatal("the node started without options")
	}
	if err := h.remove(app); err != nil {
		t.Fatal(err)
	}
	file, err := takeFileLock(false)
	if err != nil {
		t.Fatalf("the file is still held: %v", err)
	}
	if err := file.release(); err != nil {
		t.Fatal(err)
	}
}

func TestCorruptNodeIDErrorNamesFile(t *testing.T) {
	freshDirs(t)
	path := nodeFile(".id")
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte("x"), 0o600)); err != nil {
		t.Fatal(err)
	}
	err := load(plainConfig(ports.Free(t), ""))
	t.Cleanup(func() { stop(t) })
	if err == nil || !strings.Contains(err.Error(), path) {
		t.Errorf("loading with a corrupt node ID: %v, want an error that names %s", err, path)
	}
}

func TestLocksSurviveAppRemoval(t *testing.T) {
	addr := ports.Free(t)
	config := plainConfig(addr, "")
	run(t, config)
	s := nodetest.Dial(t, addr)
	token := s.Acquire("3600", "k")
	for range 4 {
		mustLoad(t, emptyConfig)
		s.ExpectClosed()
		if n, exists := hosts.References(nodeName); exists {
			t.Fatalf("without the app there are %d references to the host", n)
		}
		mustLoad(t, config)
		s = nodetest.Dial(t, addr)
		s.ExpectHolder(token, "k")
	}
	s.Release(token, "k")
}

// A configuration that is being validated refers to the host without starting it.
func TestNodeRestartsInReferencedHost(t *testing.T) {
	addr := ports.Free(t)
	config := plainConfig(addr, "")
	run(t, config)
	token := nodetest.Dial(t, addr).Acquire("3600", "k")
	acquireHost()
	defer releaseHost()
	for range 3 {
		mustLoad(t, emptyConfig)
		mustLoad(t, config)
		nodetest.Dial(t, addr).ExpectHolder(token, "k")
	}
}

func TestLocksSurviveStorageChange(t *testing.T) {
	addr := ports.Free(t)
	run(t, plainConfig(addr, "", "storage file_system "+t.TempDir()))
	s := nodetest.Dial(t, addr)
	token := s.Acquire("3600", "k")
	other := plainConfig(addr, "", "storage file_system "+t.TempDir())
	mustLoad(t, other)
	s.ExpectHolder(token, "k")
	stop(t)
	mustLoad(t, other)
	s = nodetest.Dial(t, addr)
	s.ExpectHolder(token, "k")
}

func TestConnectionOverLimitGetsError(t *testing.T) {
	addr := ports.Free(t)
	run(t, plainConfig(addr, "max_connections 1"))
	first := nodetest.Dial(t, addr)
	first.Expect("P", "P")
	second := nodetest.Dial(t, addr)
	second.Expect("A 30 try k", "E A not-ready k")
	second.ExpectClosed()
	mustLoad(t, plainConfig(addr, "max_connections 2"))
	nodetest.Dial(t, addr).Expect("P", "P")
	first.Expect("P", "P")
}

func TestFailedListenerClosesOtherListeners(t *testing.T) {
	addr, refused := ports.Free(t), ports.Free(t)
	run(t, plainConfig(addr, ""))
	impossible := filepath.Join(ports.SocketDir(t), "no folder", "lock")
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
			t.Fatalf("loading a configuration with an impossible listener: got %v, want a layer4 start error", err)
		}
		wantNoListener(t, refused)
	}
	wantLocks(nodetest.Dial(t, addr))
}

// In this case Caddy has started all apps and stops none.
func TestLateStartFailureClosesListeners(t *testing.T) {
	addr, refused := ports.Free(t), ports.Free(t)
	run(t, plainConfig(addr, ""))
	config, err := adapt(plainConfig(refused, ""))
	must(t, err)
	refusal := caddy.Load([]byte(strings.Replace(string(config), `"disabled":true`, failingLoad, 1)), true)
	if refusal == nil || !strings.Contains(refusal.Error(), "loading dynamic config") {
		t.Fatalf("loading a configuration with a failing loader: got %v, want the loader's error", refusal)
	}
	wantNoListener(t, refused)
	wantLocks(nodetest.Dial(t, addr))
}

func wantNoListener(t *testing.T, addr string) {
	t.Helper()
	if conn, err := net.Dial("tcp", addr); err == nil {
		_ = conn.Close()
		t.Fatal("the rejected configuration is still listening")
	}
}
