package locktest_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/locktest"
)

func TestNoteAndMonitorWorkWhileTheClockStandsStill(t *testing.T) {
	t.Parallel()
	var warnings strings.Builder
	log := slog.New(slog.NewTextHandler(&warnings, &slog.HandlerOptions{Level: slog.LevelWarn}))
	locks := locktest.New(t).NewClient(client.WithLogger(log))

	if _, err := locks.Acquire(t.Context(), "k", client.WithNote("freeze"), client.WithMonitor(time.Hour)); err != nil {
		t.Fatal(err)
	}
	if warnings.Len() != 0 {
		t.Errorf("got the warnings %q, want none", warnings.String())
	}
	if holder, err := locks.Holder(t.Context(), "k"); holder.Note != "freeze" {
		t.Errorf("got %v and the error %v, want the note", holder, err)
	}
}
