package main

import (
	"context"
	"errors"
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/locktest"
)

func TestHeldByAnother(t *testing.T) {
	locktest.NewForEnv(t).Hold(key)
	if err := report(t.Context(), send); !errors.Is(err, client.ErrHeld) {
		t.Fatalf("got %v, want a held key", err)
	}
}

func TestLostMidWork(t *testing.T) {
	server := locktest.NewForEnv(t)
	err := report(t.Context(), func(ctx context.Context) error {
		server.Lose(key)
		if ctx.Err() == nil {
			t.Error("the work was not told to stop")
		}
		return ctx.Err()
	})
	if !errors.Is(err, client.ErrLost) {
		t.Fatalf("got %v, want a lost lock", err)
	}
}

func TestServerDown(t *testing.T) {
	locktest.NewForEnv(t).Disconnect()
	if err := report(t.Context(), send); !errors.Is(err, client.ErrUnavailable) {
		t.Fatalf("got %v, want an outage", err)
	}
}

// A report keeps its key for a minute, but each test has a server of its own.
func TestCleanStart(t *testing.T) {
	for _, name := range []string{"first", "next"} {
		t.Run(name, func(t *testing.T) {
			locktest.NewForEnv(t)
			if err := report(t.Context(), send); err != nil {
				t.Fatal(err)
			}
		})
	}
}
