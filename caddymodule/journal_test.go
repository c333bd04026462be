package caddymodule

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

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
	eventually(h.t, func() error {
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
	eventually(p.t, func() error {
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
		token := connect(t, h.addr).acquire("k", "3600")
		waiter := connect(t, h.addr)
		waiter.greet(waiterID, 1)
		waiter.send("A#5 60 0 k")
		waiter.expect("P", "P") // now it is in the queue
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
	token := connect(t, h.addr).acquire("k", "3600")
	p.Kill()

	p = h.serve(h.config("journal off"))
	connect(t, h.addr).wantHeld("k", token)
	h.awaitJournal(false)
	p.Kill()

	h.serve(h.config("journal off"))
	connect(t, h.addr).wantHeld("k", 0)
}

func TestProcessReloadChangesTheJournal(t *testing.T) {
	t.Parallel()
	for _, change := range []string{"on fsync", "on off", "fsync on", "fsync off", "off on", "off fsync"} {
		t.Run(change, func(t *testing.T) {
			t.Parallel()
			from, to, _ := strings.Cut(change, " ")
			h := newHome(t)
			p := h.serve(h.config("journal " + from))
			s := connect(t, h.addr)
			before, released := s.acquire("before", "3600"), s.acquire("released", "3600")
			h.setJournal(to)
			h.awaitJournal(to != "off")
			s.release("released", released)
			after := s.acquire("after", "3600")
			s.wantHeld("before", before)
			p.Kill()

			if to == "off" {
				before, after = 0, 0
			}
			h.serve(h.config(""))
			s = connect(t, h.addr)
			s.wantHeld("before", before)
			s.wantHeld("after", after)
			s.wantHeld("released", 0)
		})
	}
}

func TestProcessPlannedStopKeepsLocksTwice(t *testing.T) {
	t.Parallel()
	h := newHome(t)
	p := h.serve(h.config(""))
	token := connect(t, h.addr).acquire("k", "3600")
	p.Stop()

	p = h.serve(h.config(""))
	p.awaitEvent("state-restored")
	connect(t, h.addr).wantHeld("k", token)
	p.Stop()

	// The node's ID names its files in the storage.
	must(t, os.Remove(filepath.Join(h.Dir, "caddy/lock/node.id")))
	h.serve(h.config("")).awaitEvent("journal-restored")
	connect(t, h.addr).wantHeld("k", token)
}

func TestProcessServesWhileTheJournalFails(t *testing.T) {
	t.Parallel()
	h, admin := newHome(t), ports.Free(t)
	// A file in the directory's place stops root too, unlike permissions.
	must(t, os.MkdirAll(filepath.Dir(h.journal()), 0o700))
	must(t, os.WriteFile(h.journal(), nil, 0o600))
	config := withAdmin(h.addr, admin, "")
	p := h.serve(config)
	token := connect(t, h.addr).acquire("k", "3600")
	p.awaitEvent("journal-failed")
	if _, body := request(t, http.MethodGet, "http://"+admin+"/lock/status"); !strings.Contains(body, `"journal":{"mode":"on","bytes":0,"error":"`) || !strings.Contains(body, h.journal()) {
		t.Errorf("the status does not name the journal's error: %s", body)
	}
	if got := scrape(t, admin)["caddy_lock_journal_writable"]; got != "0" {
		t.Errorf("caddy_lock_journal_writable is %q, want 0", got)
	}

	must(t, os.Remove(h.journal()))
	p.awaitEvent("journal-resumed")
	if got := scrape(t, admin); got["caddy_lock_journal_writable"] != "1" || got["caddy_lock_journal_bytes"] == "0" {
		t.Errorf("after the repair: got %v, want a writable journal with a size", got)
	}
	p.Kill()
	h.serve(config)
	connect(t, h.addr).wantHeld("k", token)
}

func TestProcessShowsDoubtUntilRecovery(t *testing.T) {
	t.Parallel()
	h, admin := newHome(t), ports.Free(t)
	config := withAdmin(h.addr, admin, "journal fsync")
	p := h.serve(config)
	connect(t, h.addr).acquire("k", "3600")
	p.Kill()
	segment := filepath.Join(h.journal(), "segment-0")
	must(t, os.Truncate(segment, 0))

	p = h.start(config)
	defer p.Kill() // The scrapes leave a connection open, which would count as a leak.
	p.awaitEvent("locks-in-doubt")
	operate := func(want string, args ...string) {
		t.Helper()
		eventually(t, func() error {
			out, _ := h.Command(append(append([]string{"lock"}, args...), "--address", admin)...).CombinedOutput()
			if !strings.Contains(strings.Join(strings.Fields(string(out)), " "), want) {
				return fmt.Errorf("%s printed %s, want %q", args, out, want)
			}
			return nil
		})
	}
	operate("this node grants nothing for another", "status")
	operate("segment-0 is damaged: it is cut short", "recover")
	connect(t, h.addr).expect("A 60 try k", "E A not-ready k")
	if got := scrape(t, admin); got["caddy_lock_locks_in_doubt"] != "1" || got["caddy_lock_doubt_wait_seconds"] == "0" {
		t.Errorf("got %v, want a doubt with a wait", got)
	}

	operate("no longer waits", "recover", "--yes")
	connect(t, h.addr).acquire("k", "3600")
	if got := scrape(t, admin)["caddy_lock_locks_in_doubt"]; got != "0" {
		t.Errorf("caddy_lock_locks_in_doubt is %q after the recovery", got)
	}
}
