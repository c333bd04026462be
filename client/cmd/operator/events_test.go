package operator

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

// Every stream begins with the recent events. Two events can have the same time.
func TestEventsArePrintedOnceAcrossStreams(t *testing.T) {
	t.Parallel()
	out, err := os.Create(filepath.Join(t.TempDir(), "out"))
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	e := &events{sys: &cli.System{Stdout: out, Stderr: out}, admin: new(adminClient), json: true}
	const streams = 3
	history := ""
	for i := range streams {
		for _, key := range []int{2 * i, 2*i + 1} {
			history += fmt.Sprintf(`data: {"event":"forced","time":"2026-01-01T00:00:0%dZ","key":"%d"}`+"\n", i, key)
		}
		if err := e.printStream(t.Context(), io.NopCloser(strings.NewReader(history))); err != nil {
			t.Fatal(err)
		}
	}
	printed, err := os.ReadFile(out.Name())
	if err != nil {
		t.Fatal(err)
	}
	for key := range 2 * streams {
		if times := strings.Count(string(printed), fmt.Sprintf(`"key":"%d"`, key)); times != 1 {
			t.Errorf("event %d is printed %d times:\n%s", key, times, printed)
		}
	}
}

// Every new stream would replay the event, so no later event would ever be printed.
func TestOversizedEventIsFatal(t *testing.T) {
	t.Parallel()
	e := &events{sys: cli.NewSystem("caddylock"), admin: &adminClient{address: "there"}}
	stream := "data: " + strings.Repeat("x", maxEventLine) + "\n"
	if err := e.printStream(t.Context(), io.NopCloser(strings.NewReader(stream))); err == nil || !strings.Contains(err.Error(), "too long") {
		t.Errorf("got %v, want a 'too long' error", err)
	}
}

func TestEventsNameWhoEndedAnothersLock(t *testing.T) {
	t.Parallel()
	janitor := &adminapi.Owner{Identity: "janitor", Address: "10.0.0.9:1"}
	for want, e := range map[string]adminapi.Event{
		", lease shortened by janitor": {Event: "expired", LockEvent: &adminapi.LockEvent{By: janitor}},
		", by janitor":                 {Event: "released", LockEvent: &adminapi.LockEvent{By: janitor}},
		", by anna":                    {Event: "forced", LockEvent: &adminapi.LockEvent{ForcedBy: "anna"}},
	} {
		if got := eventText(&e); !strings.Contains(got, want) {
			t.Errorf("got %q, want it to contain %q", got, want)
		}
	}
}

func TestEventsEndWhenAccessIsRevoked(t *testing.T) {
	t.Parallel()
	var revoked atomic.Bool
	page := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if revoked.Swap(true) {
			http.Error(w, `{"error":"no valid access token"}`, http.StatusForbidden)
		}
	}))
	defer page.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	e := &events{sys: cli.NewSystem("caddylock"), admin: clientOf(page.URL)}
	if err := e.run(ctx, nil); cli.ExitCode(err) != cli.ExitRefused {
		t.Errorf("got %v, want a refusal", err)
	}
}
