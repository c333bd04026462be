package processtest

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/poll"
)

// Whether a job that fills its account's limit aborts the wrapper is a matter of chance. So this test reads
// the number of processors from the scheduler's trace.
func TestProcessRunKeepsOneProcessorOnceItsCommandHasStarted(t *testing.T) {
	s := newShell(t)
	s.serve()
	run := s.inShell("sh", "GOMAXPROCS=4 GODEBUG=schedtrace=20 exec $caddylock run k -- sleep 1000 2>log")
	if err := run.Start(); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "the wrapper has one processor", func() bool { return strings.Contains(s.read("log"), " gomaxprocs=1 ") })
}

// With one processor before the start, the exec would keep the client from renewing.
func TestProcessRunRenewsItsLockDuringASlowExec(t *testing.T) {
	s := newShell(t)
	s.serve()
	locks, err := client.New([]string{s.addr})
	if err != nil {
		t.Fatal(err)
	}
	defer locks.Close(t.Context())

	// The kernel's exec waits while another process has a lease on the interpreter's file.
	s.wantOf(0, s.inShell("sh", "cp /bin/sh sh"))
	s.writeExecutable("job", "#!./sh\nexit 3\n")
	interpreter, err := os.Open(s.Path("sh"))
	if err != nil {
		t.Fatal(err)
	}
	defer interpreter.Close()
	if _, err := unix.FcntlInt(interpreter.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		t.Skip("needs a file system with leases: ", err)
	}

	// A garbage collection would wait for the exec too.
	run := s.inShell("sh", "GOMAXPROCS=2 GOGC=off exec $caddylock run k --lease 6s -- ./job")
	if err := run.Start(); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "the exec waits", func() bool {
		lease, err := unix.FcntlInt(interpreter.Fd(), unix.F_GETLEASE, 0)
		return err == nil && lease != unix.F_WRLCK
	})
	before := time.Hour
	poll.Until(t, "the lock is renewed", func() bool {
		status, err := locks.Query(t.Context(), "k")
		if err != nil {
			t.Fatal(err)
		}
		renewed := status.Left > before
		before = status.Left
		return renewed
	})

	if _, err := unix.FcntlInt(interpreter.Fd(), unix.F_SETLEASE, unix.F_UNLCK); err != nil {
		t.Fatal(err)
	}
	s.wantExit(run, 3)
}

// Spare threads would count against the limit of a small account. The runtime starts further threads
// when the machine is busy, so the best of several runs counts.
func TestProcessRunStartsNoSpareThreads(t *testing.T) {
	const needed = 8
	s := newShell(t)
	s.serve()
	poll.UntilNil(t, func() error {
		out, _ := s.wantOf(0, s.inShell("sh", `GOMAXPROCS=1 $caddylock run k -- sh -c 'sleep 0.1; ls /proc/$PPID/task'`))
		if threads := len(strings.Fields(out)); threads > needed {
			return fmt.Errorf("the wrapper has %d threads, want at most %d", threads, needed)
		}
		return nil
	})
}
