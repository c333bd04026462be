package ports

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// rewind makes Free try its last port again, as another process could.
func rewind() { next.Store(next.Load() - 1) }

func TestFreeSkipsReservedPort(t *testing.T) {
	addr := Free(t)
	rewind()
	if Free(t) == addr {
		t.Errorf("%s was given twice", addr)
	}
}

func TestFreeSkipsPortWithListener(t *testing.T) {
	var addr string
	t.Run("a listener outlives its reservation", func(inner *testing.T) {
		addr = Free(inner)
		listener, err := net.Listen("tcp", addr)
		if err != nil {
			inner.Fatal(err)
		}
		t.Cleanup(func() { _ = listener.Close() })
	})
	rewind()
	if Free(t) == addr {
		t.Errorf("%s was given although it has a listener", addr)
	}
}

func TestSocketDirHoldsASocketUnderALongTMPDIR(t *testing.T) {
	long := filepath.Join(t.TempDir(), strings.Repeat("x", 100))
	if err := os.Mkdir(long, 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("TMPDIR", long)
	listener, err := net.Listen("unix", filepath.Join(SocketDir(t), "lock.sock"))
	if err != nil {
		t.Fatal(err)
	}
	listener.Close()
}
