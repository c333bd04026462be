package events_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

// maxRecent repeats the unexported constant of package events.
const maxRecent = 150

// pendingEvents drains w without blocking. It appends "end" if w is closed.
func pendingEvents(w *replication.Watcher) (all []string) {
	for {
		select {
		case e, ok := <-w.C:
			if !ok {
				return append(all, "end")
			}
			all = append(all, strings.TrimSpace(fmt.Sprintf("%s %s %s", e.Kind, e.Key, e.Role)))
		default:
			return all
		}
	}
}

func TestWatcherReceivesEvents(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		early := h.Node.Watch(replication.Watch{Buffer: 100})
		ann, bob := h.ConnectAsync(), h.ConnectAsync()
		ann.Send("A 10 0 k")
		bob.Send("A 10 0 k")
		time.Sleep(10 * time.Second)
		synctest.Wait()
		lock, _, _ := h.Node.Lock("k")
		if _, err := h.Node.ForceRelease("k", lock.Token); err != nil {
			t.Error(err)
		}
		all := []string{"role  active", "granted k", "expired k", "granted k", "forced k"}
		if got := pendingEvents(early); !slices.Equal(got, all) {
			t.Errorf("got %q, want %q", got, all)
		}
		late := h.Node.Watch(replication.Watch{Buffer: 100})
		filtered := h.Node.Watch(replication.Watch{Wants: func(e *replication.Event) bool { return e.Kind == replication.EventForced }})
		if got := pendingEvents(filtered); !slices.Equal(got, []string{"forced k"}) {
			t.Errorf("filtered watcher: got %q, want only the forced release", got)
		}
		if got := pendingEvents(late); !slices.Equal(got, []string{"role  active", "expired k", "forced k"}) {
			t.Errorf("late watcher: got %q, want the notable events", got)
		}
		late.Close()
		late.Close()
		h.MustStop()
		for _, w := range []*replication.Watcher{early, late, h.Node.Watch(replication.Watch{Buffer: 1})} {
			if got := pendingEvents(w); len(got) == 0 || got[len(got)-1] != "end" || w.Slow() {
				t.Errorf("after the shutdown: got %q, want a regular end", got)
			}
		}
	})
}

func TestSlowWatcherIsDropped(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	slow, quick := h.Node.Watch(replication.Watch{Buffer: 1}), h.Node.Watch(replication.Watch{Buffer: 10 * maxRecent})
	client := h.Connect()
	for i := range 2 * maxRecent {
		client.Acquire("60", fmt.Sprint(i))
	}
	if got := pendingEvents(slow); got[len(got)-1] != "end" || !slow.Slow() {
		t.Error("the slow watcher was not dropped")
	}
	if got := pendingEvents(quick); len(got) != 2*maxRecent+1 {
		t.Errorf("the other watcher got %d events, want all", len(got))
	}
}
