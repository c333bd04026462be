//go:build unix

package command

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
)

// The signal must either end the run or reach the command.
func TestSignalRacingWithGrantIsNotLost(t *testing.T) {
	s := newShell(t)
	s.serve()
	locks, err := client.New([]string{s.addr})
	if err != nil {
		t.Fatal(err)
	}
	defer locks.Close(context.Background())
	r := &run{connection: new(connection), flags: &acquireFlags{lease: time.Minute}, signals: make(chan os.Signal, maxPending)}
	after := 100 * time.Microsecond
	for i := range 5000 {
		sent := make(chan struct{})
		time.AfterFunc(after, func() {
			r.signals <- syscall.SIGTERM
			close(sent)
		})
		lock, err := r.acquire(locks, fmt.Sprint(i))
		<-sent
		if _, ends := errors.AsType[*signalError](err); ends {
			after += after / 10 // Converge on the moment of the grant.
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		after -= after / 10
		if len(r.signals) == 0 {
			t.Fatalf("run %d lost its signal", i)
		}
		<-r.signals
		lock.Detach()
	}
}

// This process may have been stopped between the grant and the start.
func TestCommandDoesNotStartUnderLostLock(t *testing.T) {
	s := newShell(t)
	s.serve()
	locks, err := client.New([]string{s.addr})
	if err != nil {
		t.Fatal(err)
	}
	defer locks.Close(context.Background())
	lock, err := locks.Acquire(t.Context(), "k")
	if err != nil {
		t.Fatal(err)
	}
	if err := locks.Release(t.Context(), "k", lock.Token()); err != nil {
		t.Fatal(err)
	}
	if err := lock.Keep(t.Context(), time.Minute); !errors.Is(err, client.ErrLost) {
		t.Fatalf("the lock is not lost: %v", err)
	}
	r := &run{sys: processSystem(), signals: make(chan os.Signal, maxPending)}
	defer r.sys.stopNotify(r.signals)
	// An attempt to start this path would return a different error.
	if err := r.runLocked(lock, "run", "/nowhere", []string{"nowhere"}); !errors.Is(err, client.ErrLost) {
		t.Errorf("got %v, want ErrLost", err)
	}
}
