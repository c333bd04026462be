//go:build unix

package commands

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/testnode"
)

// The signal must either end the run and leave the key free, or stay in the channel.
func TestSignalRacingWithGrantIsNotLost(t *testing.T) {
	t.Parallel()
	locks, err := client.New([]string{testnode.Listen(t, testnode.Start(t, nil))})
	if err != nil {
		t.Fatal(err)
	}
	defer locks.Close(context.Background())
	sys := cli.NewSystem("caddylock")
	r := &run{
		sys: sys, connection: &connection{sys: sys}, flags: &acquireFlags{lease: time.Minute},
		atLeast: time.Hour, signals: make(chan os.Signal, maxPending),
	}
	after := 100 * time.Microsecond
	for i := range effort.Of(1000, 5000) {
		sent := make(chan struct{})
		time.AfterFunc(after, func() {
			r.signals <- syscall.SIGTERM
			close(sent)
		})
		lock, err := r.acquire(locks, &request{flags: r.flags, connection: r.connection, keys: []string{fmt.Sprint(i)}})
		<-sent
		if _, ends := errors.AsType[*cli.SignalError](err); ends {
			after += after / 10 // Converge on the moment of the grant.
			wantFree(t, locks, fmt.Sprint(i))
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
	t.Parallel()
	locks, err := client.New([]string{testnode.Listen(t, testnode.Start(t, nil))})
	if err != nil {
		t.Fatal(err)
	}
	defer locks.Close(context.Background())
	keys := []string{"a", "k"}
	all, err := locks.AcquireAll(t.Context(), keys, client.WithAtLeast(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	lock := all.Locks()[1]
	if err := locks.Release(t.Context(), "k", lock.Token()); err != nil {
		t.Fatal(err)
	}
	if err := lock.Renew(t.Context(), time.Minute); !errors.Is(err, client.ErrLost) {
		t.Fatalf("the lock is not lost: %v", err)
	}
	r := &run{sys: cli.NewSystem("caddylock"), connection: new(connection), flags: new(acquireFlags), signals: make(chan os.Signal, maxPending)}
	defer r.sys.StopNotify(r.signals)
	// An attempt to start this command would return a different error.
	if err := r.runLocked(locks, all, keys, []string{"nowhere"}); !errors.Is(err, client.ErrLost) {
		t.Errorf("got %v, want ErrLost", err)
	}
	wantFree(t, locks, "a")
}

func TestSignalBeforeStartFreesKey(t *testing.T) {
	t.Parallel()
	locks, err := client.New([]string{testnode.Listen(t, testnode.Start(t, nil))})
	if err != nil {
		t.Fatal(err)
	}
	defer locks.Close(context.Background())
	all, err := locks.AcquireAll(t.Context(), []string{"k"}, client.WithAtLeast(time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	r := &run{sys: cli.NewSystem("caddylock"), connection: new(connection), flags: new(acquireFlags), signals: make(chan os.Signal, maxPending)}
	r.signals <- syscall.SIGTERM
	if err := r.runLocked(locks, all, []string{"k"}, []string{"nowhere"}); cli.ExitCode(err) != cli.ExitSignal+int(syscall.SIGTERM) {
		t.Errorf("got %v, want the signal", err)
	}
	wantFree(t, locks, "k")
}

// wantFree fails unless the key is free or becomes free soon.
func wantFree(t *testing.T, locks *client.Client, key string) {
	t.Helper()
	lock, err := locks.Acquire(t.Context(), key, client.WithWait(10*time.Second))
	if err != nil {
		t.Fatal(err)
	}
	lock.Detach()
}
