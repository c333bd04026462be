package command

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"github.com/caddylock/caddylock/test/ports"
)

func TestOperatorsFindTheServiceWithoutNamingItsSocket(t *testing.T) {
	t.Parallel()
	dir, err := os.MkdirTemp("", "lock") // a name short enough for a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	path := filepath.Join(dir, "admin.sock")
	usual, err := net.Listen("tcp", ports.Free(t))
	if err != nil {
		t.Fatal(err)
	}
	addr, socket := usual.Addr().String(), "unix/"+path
	if got := usualAdmin(addr, socket, false); got != addr {
		t.Errorf("without a service they ask %s, want %s", got, addr)
	}
	service, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	if got := usualAdmin(addr, socket, false); got != socket {
		t.Errorf("beside a service they ask %s, where any user can listen, want %s", got, socket)
	}
	if got := usualAdmin(addr, socket, true); got != addr {
		t.Errorf("beside a service they ask %s, although CADDY_ADMIN says %s", got, addr)
	}
	service.(*net.UnixListener).SetUnlinkOnClose(false)
	if err := service.Close(); err != nil {
		t.Fatal(err)
	}
	if got := usualAdmin(addr, socket, false); got != addr {
		t.Errorf("beside a service that does not answer they ask %s, want the Caddy at %s", got, addr)
	}
	if err := usual.Close(); err != nil {
		t.Fatal(err)
	}
	if got := usualAdmin(addr, socket, false); got != socket {
		t.Errorf("without any answer they ask %s, want %s", got, socket)
	}
}
