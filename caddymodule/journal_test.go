package caddymodule

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// forEachJournal runs a test for each mode, with a new home and its configuration.
func forEachJournal(t *testing.T, modes []string, test func(t *testing.T, h *home, config string)) {
	for _, mode := range modes {
		t.Run("journal "+mode, func(t *testing.T) {
			t.Parallel()
			h := newHome(t)
			test(t, h, h.config("reconnect_grace 1m\njournal "+mode))
		})
	}
}

// journal returns the path of the journal's directory.
func (h *home) journal() string { return filepath.Join(h.Dir, "caddy/lock/journal") }

// awaitJournal waits until a journal exists, or until there is none.
func (h *home) awaitJournal(want bool) {
	h.t.Helper()
	poll.UntilNil(h.t, func() error {
		if _, err := os.Stat(filepath.Join(h.journal(), "snapshot")); (err == nil) != want {
			return fmt.Errorf("the journal exists: got %t, want %t", err == nil, want)
		}
		return nil
	})
}

// setJournal reloads the running process with another mode.
func (h *home) setJournal(mode string) {
	h.t.Helper()
	h.Write(h.config("journal " + mode))
	h.Reload()
}

func (p *process) awaitEvent(event string) {
	p.t.Helper()
	caddytest.Await(p.t, func() error {
		if !strings.Contains(p.Log(), `"event":"`+event+`"`) {
			return fmt.Errorf("the log has no %s", event)
		}
		return nil
	})
}

func TestProcessCrashKeepsLocksAndQueues(t *testing.T) {
	t.Parallel()
	forEachJournal(t, []string{"on", "fsync"}, func(t *testing.T, h *home, config string) {
		p := h.serve(config)
		token := nodetest.Dial(t, h.addr).Acquire("3600", "k")
		waiter := nodetest.Dial(t, h.addr)
		waiter.Greet(waiterID, 1)
		waiter.Send("A#5 60 0 k")
		waiter.Expect("P", "P") // now it is in the queue
		p.Kill()
		h.serve(config).Kill() // A second crash must lose nothing either.

		h.serve(config).awaitEvent("journal-restored")
		h.wantHolderAndWaiter(token)
	})
}

func TestProcessJournalOffTakesUpAnOldJournalOnce(t *testing.T) {
	t.Parallel()
	h := newHome(t)
	p := h.serve(h.config(""))
	token := nodetest.Dial(t, h.addr).Acquire("3600", "k")
	p.Kill()

	p = h.serve(h.config("journal off"))
	nodetest.Dial(t, h.addr).ExpectHolder(token, "k")
	h.awaitJournal(false)
	p.Kill()

	h.serve(h.config("journal off"))
	nodetest.Dial(t, h.addr).ExpectHolder(nodetest.Free, "k")
}

func TestProcessReloadChangesTheJournal(t *testing.T) {
	effort.SkipUnlessFull(t, "starts many processes")
	t.Parallel()
	for _, change := range []string{"on fsync", "on off", "fsync on", "fsync off", "off on", "off fsync"} {
		t.Run(change, func(t *testing.T) {
			t.Parallel()
			from, to, _ := strings.Cut(change, " ")
			h := newHome(t)
			p := h.serve(h.config("journal " + from))
			s := nodetest.Dial(t, h.addr)
			before, released := s.Acquire("3600", "before"), s.Acquire("3600", "released")
			h.setJournal(to)
			h.awaitJournal(to != "off")
			s.Release(released, "released")
			after := s.Acquire("3600", "after")
			s.ExpectHolder(before, "before")
			p.Kill()

			if to == "off" {
				before, after = nodetest.Free, nodetest.Free
			}
			h.serve(h.config(""))
			s = nodetest.Dial(t, h.addr)
			s.ExpectHolder(before, "before")
			s.ExpectHolder(after, "after")
			s.ExpectHolder(nodetest.Free, "released")
		})
	}
}

func TestProcessPlannedStopKeepsLocksTwice(t *testing.T) {
	t.Parallel()
	h := newHome(t)
	p := h.serve(h.config(""))
	token := nodetest.Dial(t, h.addr).Acquire("3600", "k")
	p.Stop()

	p = h.serve(h.config(""))
	p.awaitEvent("state-restored")
	nodetest.Dial(t, h.addr).ExpectHolder(token, "k")
	p.Stop()

	// The node's ID names its files in the storage.
	must(t, os.Remove(filepath.Join(h.Dir, "caddy/lock/node.id")))
	h.serve(h.config("")).awaitEvent("journal-restored")
	nodetest.Dial(t, h.addr).ExpectHolder(token, "k")
}

func TestProcessServesWhileTheJournalFails(t *testing.T) {
	t.Parallel()
	h, admin := newHome(t), ports.Free(t)
	// A folder in the snapshot's way stops root too, unlike permissions. The node can still write its manifest.
	obstacle := filepath.Join(h.journal(), "snapshot.new")
	must(t, os.MkdirAll(filepath.Join(obstacle, "content"), 0o700))
	config := withAdmin(h.addr, admin, "")
	p := h.serve(config)
	token := nodetest.Dial(t, h.addr).Acquire("3600", "k")
	p.awaitEvent("journal-failed")
	if _, body := request(t, http.MethodGet, "http://"+admin+"/lock/status"); !strings.Contains(body, `"journal":{"mode":"on","bytes":0,"error":"`) || !strings.Contains(body, h.journal()) {
		t.Errorf("the status does not name the journal's error: %s", body)
	}
	if got := scrape(t, admin)["caddy_lock_journal_writable"]; got != "0" {
		t.Errorf("caddy_lock_journal_writable is %q, want 0", got)
	}

	must(t, os.RemoveAll(obstacle))
	p.awaitEvent("journal-resumed")
	if got := scrape(t, admin); got["caddy_lock_journal_writable"] != "1" || got["caddy_lock_journal_bytes"] == "0" {
		t.Errorf("after the repair: got %v, want a writable journal with a size", got)
	}
	p.Kill()
	h.serve(config)
	nodetest.Dial(t, h.addr).ExpectHolder(token, "k")
}

func TestProcessShowsDoubtUntilRecovery(t *testing.T) {
	t.Parallel()
	h, admin := newHome(t), ports.Free(t)
	config := withAdmin(h.addr, admin, "journal fsync")
	p := h.serve(config)
	nodetest.Dial(t, h.addr).Acquire("3600", "k")
	p.Kill()
	segment := filepath.Join(h.journal(), "segment-0")
	must(t, os.Truncate(segment, 0))

	p = h.start(config)
	defer p.Kill() // The scrapes leave a connection open, which would count as a leak.
	p.awaitEvent("locks-in-doubt")
	operate := func(want string, args ...string) {
		t.Helper()
		poll.UntilNil(t, func() error {
			out, _ := h.Command(append(append([]string{"lock"}, args...), "--address", admin)...).CombinedOutput()
			if !strings.Contains(strings.Join(strings.Fields(string(out)), " "), want) {
				return fmt.Errorf("%s printed %s, want %q", args, out, want)
			}
			return nil
		})
	}
	operate("this node grants nothing for another", "status")
	operate("the doubt ends by itself at", "status")
	operate("segment-0 is damaged: it is cut short", "recover")
	nodetest.Dial(t, h.addr).Expect("A 60 try k", "E A not-ready k")
	if got := scrape(t, admin); got["caddy_lock_locks_in_doubt"] != "1" || got["caddy_lock_doubt_wait_seconds"] == "0" {
		t.Errorf("got %v, want a doubt with a wait", got)
	}

	operate("no longer waits", "recover", "--yes")
	p.AwaitReady(h.addr) // The answer can precede the start of service, and this client does not try again.
	nodetest.Dial(t, h.addr).Acquire("3600", "k")
	if got := scrape(t, admin)["caddy_lock_locks_in_doubt"]; got != "0" {
		t.Errorf("caddy_lock_locks_in_doubt is %q after the recovery", got)
	}
}
