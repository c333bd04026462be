package caddymodule

import (
	"errors"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/test/platform"
)

// otherUID is a user unrelated to the service.
const otherUID = 65533

// The socket's directory is world-readable, like the /run/caddylock that systemd creates.
func TestProcessAdminSocketRejectsOtherUsers(t *testing.T) {
	t.Parallel()
	h := newHome(t)
	config, err := os.ReadFile("../packaging/service.caddyfile")
	must(t, err)
	must(t, os.Chmod(h.Dir, 0o755))
	text := strings.NewReplacer("/run/caddylock/", h.Dir+"/", "127.0.0.1:7301", h.addr).Replace(string(config))
	h.serve(text) // Caddy sets the mode of the socket after it listens, but before it starts the apps.
	socket := filepath.Join(h.Dir, "admin.sock")
	dial := func() error {
		conn, err := net.Dial("unix", socket)
		if err == nil {
			_ = conn.Close()
		}
		return err
	}
	must(t, dial())
	info, err := os.Stat(socket)
	must(t, err)
	if mode := info.Mode().Perm(); mode&0o077 != 0 {
		t.Errorf("the socket has mode %#o, want access for the owner only", mode)
	}
	platform.SkipUnlessRootOver(t, otherUID)
	if err := asOtherUser(dial); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("connecting as another user: got %v, want a permission error", err)
	}
	if err := asOtherUser(func() error { return os.Remove(socket) }); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("removing the socket as another user: got %v, want a permission error", err)
	}
}

// asOtherUser calls try with another user's file permissions, on a thread that exits afterwards.
func asOtherUser(try func() error) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread()
		// setfsuid affects only this thread, and also drops root's file capabilities.
		if _, _, errno := syscall.RawSyscall(syscall.SYS_SETFSUID, otherUID, 0, 0); errno != 0 {
			result <- errno
			return
		}
		result <- try()
	}()
	return <-result
}
