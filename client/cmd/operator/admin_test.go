package operator

import (
	"bufio"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/test/ports"
)

func TestAdminErrorsMapToExitCodes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		status  int
		message string
		code    int
		want    string
	}{
		{403, `{"error":"operator 'anna' may not look at the key \"x\""}`, cli.ExitRefused, "operator 'anna' may not"},
		{404, `{"error":"the key is not held and has no waiters"}`, cli.ExitNotHeld, "is not held"},
		{404, `not found`, cli.ExitUnavailable, "does not include the lock plugin"},
		// A binary is often replaced before its process is restarted.
		{404, `{"error":"there is nothing at this path; ask for status, keys, keys/…, contended or events"}`, cli.ExitOther, "an earlier release; set --address to the admin endpoint, or restart caddy"},
		{400, `{"error":"unknown parameter \"note\"; choose from key"}`, cli.ExitUsage, `an earlier release, so restart it with this one (unknown parameter "note"`},
		// A status page gives the same answer.
		{404, `{"error":"there is nothing at this path"}`, cli.ExitOther, "does not offer this command, so it is a status page"},
	} {
		err := (&adminClient{address: "localhost:2019"}).explain(c.status, []byte(c.message))
		if code := cli.ExitCode(err); code != c.code || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%d %s: got code %d, %v; want %d, %q", c.status, c.message, code, err, c.code, c.want)
		}
	}
}

func TestHelpNamesDefaultAddressesAndTheTopicOnExitCodes(t *testing.T) {
	t.Parallel()
	cmd := newStatus(new(cli.System), nil)
	help := cmd.Long + cmd.Flags().FlagUsages()
	for _, want := range []string{"$CADDY_ADMIN, then the service's socket, then localhost:2019", "help exit-codes"} {
		if !strings.Contains(help, want) {
			t.Errorf("the help lacks %q:\n%s", want, help)
		}
	}
}

// This test runs alone. A process that another test forks keeps a closed listener open until its exec.
func TestDefaultAdminPrefersServiceSocket(t *testing.T) {
	dir := ports.SocketDir(t)
	path := filepath.Join(dir, "admin.sock")
	usual, err := net.Listen("tcp", ports.Free(t))
	if err != nil {
		t.Fatal(err)
	}
	addr, socket := usual.Addr().String(), "unix/"+path
	if got := defaultAdmin(addr, socket, false); got != addr {
		t.Errorf("without a service: got %s, want %s", got, addr)
	}
	service, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	if got := defaultAdmin(addr, socket, false); got != socket {
		t.Errorf("with a service: got %s, want %s", got, socket)
	}
	if got := defaultAdmin(addr, socket, true); got != addr {
		t.Errorf("with CADDY_ADMIN: got %s, want %s", got, addr)
	}
	service.(*net.UnixListener).SetUnlinkOnClose(false)
	if err := service.Close(); err != nil {
		t.Fatal(err)
	}
	if got := defaultAdmin(addr, socket, false); got != addr {
		t.Errorf("with a stale socket: got %s, want %s", got, addr)
	}
	if err := usual.Close(); err != nil {
		t.Fatal(err)
	}
	if got := defaultAdmin(addr, socket, false); got != socket {
		t.Errorf("with neither listening: got %s, want %s", got, socket)
	}
}

func TestAdminAddressIsNormalized(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"": "", "a:1": "a:1", "a": "a:2019", ":1": "localhost:1", "2020": "localhost:2020", "http://a:1/": "a:1",
		"unix//run/a.sock": "unix//run/a.sock", "/run/a.sock": "unix//run/a.sock", "[::1]:1": "[::1]:1",
	} {
		if got := adminAddress(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

// Without a timeout, status --watch would keep showing a stale, healthy status.
func TestHangingAdminEndpointTimesOut(t *testing.T) {
	t.Parallel()
	for name, reply := range map[string]string{"before its answer": "", "within it": "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n{"} {
		a := &adminClient{sys: new(cli.System), address: hangingServer(t, reply), timeout: 50 * time.Millisecond}
		if err := a.get(t.Context(), "/lock/status", nil, new(adminapi.Status)); cli.ExitCode(err) != cli.ExitUnavailable || !strings.Contains(err.Error(), "did not respond within 50ms") {
			t.Errorf("caddy hangs %s: got %v, want a timeout", name, err)
		}
	}
}

// hangingServer sends reply to one request, and then waits until the client disconnects.
func hangingServer(t *testing.T, reply string) (addr string) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		request := bufio.NewScanner(conn)
		for request.Scan() {
			if request.Text() == "" {
				_, _ = conn.Write([]byte(reply))
			}
		}
	}()
	return listener.Addr().String()
}

func TestAddressIsSplitForDialing(t *testing.T) {
	t.Parallel()
	for address, want := range map[string]string{
		"a:1": "tcp a:1", "TCP6/[::1]:1": "tcp6 [::1]:1", "unix//run/a.sock|0220": "unix /run/a.sock", "unix/@a": "unix @a",
		"a:1-2": "invalid", "a:65536": "invalid", "tcp/a": "invalid",
	} {
		network, addr, err := splitAddress(address)
		if got := network + " " + addr; got != want && (err == nil || want != "invalid") {
			t.Errorf("%q: got %q (%v), want %q", address, got, err, want)
		}
	}
}
