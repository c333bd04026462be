package caddymodule

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/caddymodule/internal/claim"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/platform"
	"github.com/caddylock/caddylock/test/ports"
)

// configAt returns a Caddyfile that serves locks at listen.
func (h *home) configAt(listen string) string {
	return strings.Replace(h.config(""), "\t\t"+h.addr+" {", "\t\t"+listen+" {", 1)
}

// wantAddressTaken waits for p to exit with an error that names the owner of the address.
func (p *process) wantAddressTaken(listen string, owner *process, ownerAddr string) {
	p.t.Helper()
	if status := p.Wait(); status == 0 {
		p.t.Error("the second process exited with status 0, want a failure")
	}
	want := fmt.Sprintf("cannot serve locks at %s: another process (pid %d) serves them at %s; stop that process first, or give this one another address",
		listen, owner.Pid(), ownerAddr)
	if !strings.Contains(p.Log(), want) {
		p.t.Errorf("the second process logged\n%s\nwant: %s", p.Log(), want)
	}
}

func TestProcessCannotUseClaimedAddress(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("this needs the address 127.0.0.2, and claims that notice overlapping addresses")
	}
	effort.SkipUnlessFull(t, "starts many processes")
	t.Parallel()
	one, two := newHome(t), newHome(t)
	_, port, _ := net.SplitHostPort(one.addr)
	first := one.serve(one.config(""))
	token := nodetest.Dial(t, one.addr).Acquire("3600", "k")

	two.start(two.configAt(":"+port)).wantAddressTaken(":"+port, first, one.addr)
	config := two.Write(two.configAt(one.addr))
	if out, err := two.Command("validate", "--config", config, "--adapter", "caddyfile").CombinedOutput(); err != nil {
		t.Errorf("validating beside the other process: %v\n%s", err, out)
	}

	// The next process may start while the first is still stopping.
	first.Signal(syscall.SIGTERM)
	two.addr = one.addr
	next := two.serve(two.config(""))
	first.AwaitExit()
	nodetest.Dial(t, one.addr).ExpectHolder(nodetest.Free, "k") // It has its own data directory.

	// A reload gives up the old address, and claims the new one.
	moved := two.configAt("127.0.0.2:" + port)
	if out, err := two.Command("reload", "--config", two.Write(moved), "--adapter", "caddyfile", "--address", two.Admin()).CombinedOutput(); err != nil {
		t.Fatalf("caddy reload: %v\n%s", err, out)
	}
	one.serve(one.config(""))
	nodetest.Dial(t, one.addr).ExpectHolder(token, "k")
	third := newHome(t)
	third.start(third.configAt("127.0.0.2:"+port)).wantAddressTaken("127.0.0.2:"+port, next, "127.0.0.2:"+port)
}

func TestProcessKeepsRunningProcessSockets(t *testing.T) {
	t.Parallel()
	one, two := newHome(t), newHome(t)
	socket := one.Dir + "/lock.sock"
	// The first also serves at a port, where the test can see that it is ready.
	config := one.configAt(one.addr + " unix/" + socket)
	first := one.serve(config)
	first.awaitEvent("listening")
	second := two.start(strings.Replace(two.configAt("unix/"+socket), two.Admin(), one.Admin(), 1))
	if status := second.Wait(); status == 0 || !strings.Contains(second.Log(), "cannot serve locks at "+socket) {
		t.Errorf("the second process exited with status %d, want an address error; log:\n%s", status, second.Log())
	}
	conn, err := net.Dial("unix", socket)
	must(t, err)
	wantLocks(nodetest.NewCaller(t, conn))
	one.Run("stop")
	first.AwaitExit()
}

// A stopping process removes its Unix sockets last. The next process must not create its own before
// then.
func TestProcessKeepsSuccessorSockets(t *testing.T) {
	t.Parallel()
	h := newHome(t)
	socket := h.Dir + "/lock.sock"
	config := h.configAt(h.addr + " unix/" + socket)
	before := h.serve(config)
	for range 3 {
		token := nodetest.Dial(t, h.addr).Acquire("3600", "k")
		before.Signal(syscall.SIGTERM)
		next := h.start(config)
		before.AwaitExit()
		next.AwaitReady(next.home.addr)
		next.awaitEvent("listening") // The port may open before the socket.
		conn, err := net.Dial("unix", socket)
		must(t, err)
		s := nodetest.NewCaller(t, conn)
		s.ExpectHolder(token, "k")
		s.Release(token, "k")
		if out, err := h.Command("reload", "--force", "--config", h.Write(config), "--adapter", "caddyfile", "--address", h.Admin()).CombinedOutput(); err != nil {
			t.Fatalf("caddy reload: %v\n%s", err, out)
		}
		before = next
	}
}

// The other program can be a release that makes no claims, or another Caddy.
func TestAddressOfOtherProgramIsRejected(t *testing.T) {
	t.Parallel()
	h := newHome(t)
	addr := h.addr
	parsed, err := caddy.ParseNetworkAddress(addr)
	must(t, err)
	listener, err := parsed.Listen(t.Context(), 0, net.ListenConfig{})
	must(t, err)
	defer func() { _ = listener.(net.Listener).Close() }()
	want := "cannot serve locks at " + addr + ": another process uses that address"
	p := h.start(plainConfig(addr, ""))
	if status := p.Wait(); status == 0 || !strings.Contains(p.Log(), want) {
		t.Errorf("caddy exited with status %d, want the error: %s", status, want)
	}
}

// If Provision did not claim the addresses, Start must claim them before the node runs.
func TestStartFailsOnClaimedAddress(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the test fakes a Linux claim")
	}
	freshDirs(t)
	addr := ports.Free(t)
	_, port, _ := net.SplitHostPort(addr)
	other, err := net.Listen("unix", "@caddylock/tcp/"+port+"/127.0.0.1")
	must(t, err)
	defer func() { _ = other.Close() }()
	h := newHost()
	app := newApp(t, h)
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // Do not wait for the address.
	app.ctx, app.addrs = caddy.Context{Context: ctx}, []claim.Address{{Network: "tcp", Address: ":" + port}}
	if err := app.Start(); err == nil || !strings.Contains(err.Error(), "cannot serve locks at :"+port) {
		t.Errorf("Start: got %v, want an address error", err)
	}
	if h.fileLock != nil {
		t.Error("the node started without its address")
	}
}

// Every handler claims all addresses again, and a configuration can fail after that.
func TestCleanupReleasesAllClaims(t *testing.T) {
	platform.SkipOnWindows(t, "expects that an open file can be deleted")
	dir := newHome(t).Dir
	run(t, emptyConfig)
	servers := func(names ...string) string {
		for i, name := range names {
			names[i] = fmt.Sprintf(`%q: {"listen": ["unix/%s/%[1]s"], "routes": [{"handle": [{"handler": "lock"}]}]}`, name, dir)
		}
		return `"layer4": {"servers": {` + strings.Join(names, ",") + `}}`
	}
	for i, step := range []struct{ config, claimed string }{
		{lockApp("", servers("a", "b", "c")), "abc"},
		// Caddy cannot reuse a Unix socket that a configuration has shared and then failed to start.
		{lockApp("", servers("d", "e"), failing("start")), "abc"},
		{lockApp("", servers("c", "e"), failing("provision")), "abc"},
		{lockApp("", servers("c", "f")), "cf"},
		{lockApp(""), ""},
	} {
		loadErr := caddy.Load([]byte(step.config), true)
		files, err := filepath.Glob(dir + "/*.lock")
		must(t, err)
		claimed := ""
		for _, file := range files {
			claimed += strings.TrimSuffix(filepath.Base(file), ".lock")
		}
		if claimed != step.claimed {
			t.Fatalf("step %d: the process claims %q, want %q (loading: %v)", i, claimed, step.claimed, loadErr)
		}
	}
}

// startSpy is a handler that records the result of isStarting.
type startSpy struct{ serverSpy }

var spiedStart bool

func init() { caddy.RegisterModule(startSpy{}) }

func (startSpy) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{ID: "layer4.handlers.test_start_spy", New: func() caddy.Module { return new(startSpy) }}
}

func (startSpy) Provision(caddy.Context) error {
	spiedStart = isStarting()
	return nil
}

func TestIsStartingDistinguishesValidation(t *testing.T) {
	freshDirs(t)
	config := fmt.Appendf(nil, `{"admin": {"disabled": true}, "apps": {"layer4": {"servers": {"s": {"listen": [%q], "routes": [
		{"handle": [{"handler": "subroute", "routes": [{"handle": [{"handler": "test_start_spy"}]}]}]}]}}}}}`, ports.Free(t))
	if err := caddy.Load(config, true); err != nil {
		t.Fatal(err)
	}
	defer stop(t)
	if !spiedStart {
		t.Error("isStarting during a load: got false, want true")
	}
	if err := validate(config); err != nil {
		t.Fatal(err)
	}
	if spiedStart {
		t.Error("isStarting during validation: got true, want false")
	}
}
