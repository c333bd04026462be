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

	"github.com/caddylock/caddylock/caddymodule/claim"
	"github.com/caddylock/caddylock/test/clustertest"
)

// serveAt is a configuration that serves locks at a listener's address.
func (h *home) serveAt(listen string) string {
	return strings.Replace(h.config(""), "\t\t"+h.addr+" {", "\t\t"+listen+" {", 1)
}

// wantRefused waits for a process that may not serve locks at an address, and checks what
// it says.
func (p *process) wantRefused(listen string, beside *process, there string) {
	p.t.Helper()
	if status := p.wantEnd(); status == 0 {
		p.t.Error("the second process ended as if nothing was wrong")
	}
	want := fmt.Sprintf("cannot serve locks at %s: another process (pid %d) serves them at %s; stop that process first, or give this one another address",
		listen, beside.cmd.Process.Pid, there)
	if !strings.Contains(p.output(), want) {
		p.t.Errorf("the second process said\n%s\nwant: %s", p.output(), want)
	}
}

func TestProcessIsRefusedAtAnAddressOfAnother(t *testing.T) {
	t.Parallel()
	one, two := newHome(t), newHome(t)
	_, port, _ := net.SplitHostPort(one.addr)
	first := one.serve(one.config(""))
	token := speak(t, one.addr).acquire("k", "3600")

	two.start(two.serveAt(":"+port)).wantRefused(":"+port, first, one.addr)
	config := two.write(two.serveAt(one.addr))
	if out, err := two.caddy("validate", "--config", config, "--adapter", "caddyfile").CombinedOutput(); err != nil {
		t.Errorf("validating beside the other process: %v\n%s", err, out)
	}

	// The next one may start while the first still stops.
	first.signal(syscall.SIGTERM)
	two.addr = one.addr
	next := two.serve(two.config(""))
	first.wantStopped()
	speak(t, one.addr).wantHeld("k", 0) // it has a data directory of its own

	// A reload gives up the old address, and claims the new one.
	moved := two.serveAt("127.0.0.2:" + port)
	if out, err := two.caddy("reload", "--config", two.write(moved), "--adapter", "caddyfile", "--address", two.admin()).CombinedOutput(); err != nil {
		t.Fatalf("caddy reload: %v\n%s", err, out)
	}
	one.serve(one.config(""))
	speak(t, one.addr).wantHeld("k", token)
	third := newHome(t)
	third.start(third.serveAt("127.0.0.2:"+port)).wantRefused("127.0.0.2:"+port, next, "127.0.0.2:"+port)
}

func TestProcessLeavesTheSocketsOfAnother(t *testing.T) {
	t.Parallel()
	one, two := newHome(t), newHome(t)
	socket := one.dir + "/lock.sock"
	// The first also serves at a port, where the test can see that it is ready.
	config := one.serveAt(one.addr + " unix/" + socket)
	first := one.serve(config)
	second := two.start(strings.Replace(two.serveAt("unix/"+socket), two.admin(), one.admin(), 1))
	if status := second.wantEnd(); status == 0 || !strings.Contains(second.output(), "cannot serve locks at "+socket) {
		t.Errorf("the second process ended with status %d and said\n%s", status, second.output())
	}
	conn, err := net.Dial("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	wantLocks(speakOver(t, conn))
	if out, err := one.caddy("stop", "--address", one.admin()).CombinedOutput(); err != nil {
		t.Errorf("caddy stop: %v\n%s", err, out)
	}
	first.wantStopped()
}

// A process that stops removes its Unix sockets last. By then they must not be those of the
// next one.
func TestProcessLeavesTheSocketsOfTheNextOne(t *testing.T) {
	t.Parallel()
	h := newHome(t)
	socket := h.dir + "/lock.sock"
	config := h.serveAt(h.addr + " unix/" + socket)
	before := h.serve(config)
	for range 3 {
		token := speak(t, h.addr).acquire("k", "3600")
		before.signal(syscall.SIGTERM)
		next := h.start(config)
		before.wantStopped()
		next.wantAnswers()
		conn, err := net.Dial("unix", socket)
		if err != nil {
			t.Fatal(err)
		}
		s := speakOver(t, conn)
		s.wantHeld("k", token)
		s.release("k", token)
		if out, err := h.caddy("reload", "--force", "--config", h.write(config), "--adapter", "caddyfile", "--address", h.admin()).CombinedOutput(); err != nil {
			t.Fatalf("caddy reload: %v\n%s", err, out)
		}
		before = next
	}
}

// The other program can be a release that makes no claims, or another Caddy.
func TestAnAddressWhereAnotherProgramListensIsRefused(t *testing.T) {
	t.Parallel()
	h := newHome(t)
	addr := h.addr
	parsed, err := caddy.ParseNetworkAddress(addr)
	if err != nil {
		t.Fatal(err)
	}
	listener, err := parsed.Listen(t.Context(), 0, net.ListenConfig{})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.(net.Listener).Close() }()
	want := "cannot serve locks at " + addr + ": another process listens there"
	p := h.start(plain(addr, ""))
	if status := p.wantEnd(); status == 0 || !strings.Contains(p.output(), want) {
		t.Errorf("caddy ended with status %d, want the error: %s", status, want)
	}
}

// Where Provision does not claim the addresses, Start does, before the node can grant a lock.
func TestNoNodeStartsAtAnAddressOfAnotherProcess(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the test makes a claim of another process as it is on Linux")
	}
	freshFolders(t)
	addr := clustertest.FreeAddr(t)
	_, port, _ := net.SplitHostPort(addr)
	other, err := net.Listen("unix", "@caddylock/tcp/"+port+"/127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = other.Close() }()
	h := newHost()
	app := newApp(t, h)
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // it need not wait
	app.ctx, app.addrs = caddy.Context{Context: ctx}, []claim.Address{{Network: "tcp", Address: ":" + port}}
	if err := app.Start(); err == nil || !strings.Contains(err.Error(), "cannot serve locks at :"+port) {
		t.Errorf("starting the app: %v", err)
	}
	if h.fileLock != nil {
		t.Error("the node runs")
	}
}

// Every handler claims all addresses again, and a configuration can fail after that.
func TestAConfigurationGivesUpAllItsClaims(t *testing.T) {
	dir := newHome(t).dir
	run(t, nothing)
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
		mustDo(t, err)
		claimed := ""
		for _, file := range files {
			claimed += strings.TrimSuffix(filepath.Base(file), ".lock")
		}
		if claimed != step.claimed {
			t.Fatalf("step %d: the process claims %q, want %q (loading: %v)", i, claimed, step.claimed, loadErr)
		}
	}
}

// startSpy is a handler that notes whether its configuration is going to be started.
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

func TestOnlyWhatIsStartedClaimsAddresses(t *testing.T) {
	freshFolders(t)
	config := fmt.Appendf(nil, `{"admin": {"disabled": true}, "apps": {"layer4": {"servers": {"s": {"listen": [%q], "routes": [
		{"handle": [{"handler": "subroute", "routes": [{"handle": [{"handler": "test_start_spy"}]}]}]}]}}}}}`, clustertest.FreeAddr(t))
	if err := caddy.Load(config, true); err != nil {
		t.Fatal(err)
	}
	defer stop(t)
	if !spiedStart {
		t.Error("a configuration that is started is not known for one")
	}
	if err := validate(config); err != nil {
		t.Fatal(err)
	}
	if spiedStart {
		t.Error("a configuration that is validated counts as one that is started")
	}
}
