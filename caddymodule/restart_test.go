package caddymodule

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// Client IDs that are valid in a hello.
const (
	holderID = "holder-7Qe2mVtKx0Yp4LrWc9"
	waiterID = "waiter-7Qe2mVtKx0Yp4LrWc9"
)

// stops are the ways to stop a process gracefully.
var stops = map[string]func(*process){
	"SIGTERM": func(p *process) { p.Signal(syscall.SIGTERM) },
	"SIGINT":  func(p *process) { p.Signal(syscall.SIGINT) },
	"caddy stop": func(p *process) {
		p.home.Run("stop")
	},
}

func TestProcessRestartKeepsLocksAndQueues(t *testing.T) {
	t.Parallel()
	for name, stop := range stops {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHome(t)
			config := h.config("reconnect_grace 1m")
			p := h.serve(config)

			holder, waiter := nodetest.Dial(t, h.addr), nodetest.Dial(t, h.addr)
			holder.Greet(holderID, 1)
			holder.Send("A#1 3600 0 k")
			token := holder.ReceiveGrant("k")
			waiter.Greet(waiterID, 1)
			waiter.Send("A#5 60 0 k")
			waiter.Expect("P", "P") // now it is in the queue
			stop(p)
			holder.ExpectClosed()
			waiter.ExpectClosed()
			p.AwaitExit()

			h.serve(config)
			h.wantHolderAndWaiter(token)
		})
	}
}

// wantHolderAndWaiter checks that the token holds "k", and that the acquire with tag 5 of waiterID is
// still first in its queue.
func (h *home) wantHolderAndWaiter(token string) {
	t := h.t
	t.Helper()
	newcomer := nodetest.Dial(t, h.addr)
	newcomer.ExpectHolder(token, "k")
	newcomer.Send("A 60 0 k")
	newcomer.Expect("P", "P") // now it is in the queue
	waiter := nodetest.Dial(t, h.addr)
	waiter.Greet(waiterID, 2)
	waiter.Expect("X 1", "X 1")
	waiter.Send("A#5 60 0 k")
	waiter.Expect("P", "P")
	nodetest.Dial(t, h.addr).Release(token, "k")
	next := waiter.ReceiveGrant("k")
	if nodetest.ParseToken(t, next) <= nodetest.ParseToken(t, token) {
		t.Errorf("after token %s: got %s, want a greater one", token, next)
	}
	waiter.Release(next, "k")
	newcomer.ReceiveGrant("k")
}

func TestProcessCrashKeepsTokenOrder(t *testing.T) {
	t.Parallel()
	h := newHome(t)
	config := h.config("journal off")
	var last uint64
	for range 4 {
		p := h.serve(config)
		token := nodetest.ParseToken(t, nodetest.Dial(t, h.addr).Acquire("3600", "k"))
		if token <= last {
			t.Fatalf("after token %d: got %d, want a greater one", last, token)
		}
		last = token
		p.Kill()
	}
}

func TestProcessCrashDoesNotRestoreReleasedLocks(t *testing.T) {
	t.Parallel()
	forEachJournal(t, config.JournalModes, func(t *testing.T, h *home, config string) {
		p := h.serve(config)
		token := nodetest.Dial(t, h.addr).Acquire("3600", "k")
		p.Stop()

		p = h.serve(config)
		nodetest.Dial(t, h.addr).Release(token, "k")
		p.Kill()

		h.serve(config)
		nodetest.Dial(t, h.addr).ExpectHolder(nodetest.Free, "k")
	})
}

func TestProcessCannotShareDataDirectory(t *testing.T) {
	t.Parallel()
	h := newHome(t)
	first := h.serve(h.config(""))
	token := nodetest.Dial(t, h.addr).Acquire("3600", "k")

	second := h.start(plainConfig(ports.Free(t), ""))
	if status := second.Wait(); status == 0 {
		t.Error("the second process exited with status 0, want a failure")
	}
	want := "another caddy process already serves this lock node: it holds " + filepath.Join(h.Dir, "caddy/lock/node.lock")
	if !strings.Contains(second.Log(), want) {
		t.Errorf("the second process logged\n%s\nwant: %s", second.Log(), want)
	}
	nodetest.Dial(t, h.addr).ExpectHolder(token, "k")

	first.Stop()
	h.serve(h.config(""))
	nodetest.Dial(t, h.addr).ExpectHolder(token, "k")
}

func TestProcessSetsCorruptStateAside(t *testing.T) {
	t.Parallel()
	h := newHome(t)
	p := h.serve(h.config(""))
	token := nodetest.Dial(t, h.addr).Acquire("3600", "k")
	p.Stop()

	path := h.stateFile()
	file, err := os.ReadFile(path)
	must(t, err)
	file[len(file)/2] ^= 1
	if err := os.WriteFile(path, file, 0o600); err != nil {
		t.Fatal(err)
	}

	p = h.serve(h.config(""))
	s := nodetest.Dial(t, h.addr)
	s.Release(token, "k") // The journal has it.
	if next := s.Acquire("60", "k"); nodetest.ParseToken(t, next) <= nodetest.ParseToken(t, token) {
		t.Errorf("after token %s: got %s, want a greater one", token, next)
	}
	if !strings.Contains(p.Log(), `"event":"state-unreadable"`) {
		t.Error("the corrupt file was not logged")
	}
	if aside, err := os.ReadFile(path + ".unreadable"); err != nil || string(aside) != string(file) {
		t.Errorf("the damaged file is not kept: %v", err)
	}
}

// stateFile waits for the state file to appear and returns its path.
func (h *home) stateFile() string {
	h.t.Helper()
	var paths []string
	poll.UntilNil(h.t, func() error {
		paths, _ = filepath.Glob(filepath.Join(h.Dir, "caddy/caddylock/*/node/state"))
		if len(paths) != 1 {
			return fmt.Errorf("there are %d state files in %q, want one", len(paths), filesIn(h.t, h.Dir))
		}
		return nil
	})
	return paths[0]
}

// A hanging HTTP request keeps Caddy from stopping its http app, so the process never exits.
func TestProcessSavesLocksWhileHTTPHangs(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	defer func() { _ = silent.Close() }()
	h := newHome(t)
	site := ports.Free(t)
	config := h.config("") + fmt.Sprintf("http://%s {\n\treverse_proxy %s\n}\n", site, silent.Addr())
	p := h.serve(config)
	s := nodetest.Dial(t, h.addr)
	token := s.Acquire("3600", "k")
	hanging := nodetest.Dial(t, site)
	hanging.Send(fmt.Sprintf("GET / HTTP/1.1\r\nHost: %s\r\n\r", site))
	if _, err := silent.Accept(); err != nil {
		t.Fatal(err)
	}

	p.Signal(syscall.SIGTERM)
	s.ExpectClosed()
	h.stateFile()
	if !p.Running() {
		t.Error("caddy exited, so the HTTP request did not block it")
	}
	p.Kill()
	h.serve(config)
	nodetest.Dial(t, h.addr).ExpectHolder(token, "k")
}

// Guards against the bug in https://github.com/caddyserver/caddy/issues/3818 and
// https://github.com/caddyserver/caddy/issues/5471
func TestProcessExitsWithOpenConnections(t *testing.T) {
	t.Parallel()
	h := newHome(t)
	p := h.serve(h.config("shutdown_timeout 200ms"))
	for range 50 {
		nodetest.Dial(t, h.addr).Send("A 60 0 k")
	}
	p.Stop()
}

// Guards against the bug in https://github.com/femiwiki/femiwiki/issues/454
func TestProcessReloadsWithoutLosingLocks(t *testing.T) {
	t.Parallel()
	h := newHome(t)
	h.serve(h.config("max_lease 1h"))
	s := nodetest.Dial(t, h.addr)
	token := s.Acquire("3600", "k")

	reload := func(config string) (string, error) {
		out, err := h.Command("reload", "--config", h.Write(config), "--adapter", "caddyfile", "--address", h.Admin()).CombinedOutput()
		return string(out), err
	}
	if out, err := reload(h.config("max_lease 1m")); err != nil {
		t.Fatalf("caddy reload: %v\n%s", err, out)
	}
	s.Expect("A 3600 0 other", "E A bad-lease other")
	if out, err := reload(h.config("max_keys none")); err == nil || !strings.Contains(out, "write a whole number") {
		t.Errorf("caddy reload of a bad configuration: %v\n%s", err, out)
	}
	s.ExpectHolder(token, "k")
	s.Release(token, "k")
}

func TestProcessValidatesAdaptsAndLists(t *testing.T) {
	t.Parallel()
	h := newHome(t)
	path := h.Write(h.config("max_lease 1h"))
	for _, c := range []struct {
		args []string
		want string
	}{
		{[]string{"validate", "--config", path, "--adapter", "caddyfile"}, "Valid configuration"},
		{[]string{"adapt", "--config", path, "--adapter", "caddyfile"}, `"lock":{"max_lease":3600000000000,"client_timeout":3600000000000}`},
		{[]string{"list-modules"}, "layer4.handlers.lock_guard"},
	} {
		out, err := h.Command(c.args...).CombinedOutput()
		if err != nil || !strings.Contains(string(out), c.want) {
			t.Errorf("caddy %s: %v, want %q in\n%s", c.args[0], err, c.want, out)
		}
	}
}
