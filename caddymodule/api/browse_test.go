package api

import (
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/caddylock/caddylock/client"
)

// wantEntries checks the entries of all pages, and the total on each.
func (s *server) wantEntries(query string, total int, want ...string) {
	s.t.Helper()
	var got []string
	for after, more := "", true; more; {
		var page Directory
		if status := s.request(http.MethodGet, "/lock/browse?limit=2&after="+after+"&"+query, &page); status != http.StatusOK || page.Total != total {
			s.t.Fatalf("%s: got status %d and %d keys, want 200 and %d", query, status, page.Total, total)
		}
		for _, e := range page.Entries {
			if e.Group != nil {
				got = append(got, fmt.Sprintf("%s keys=%d waiters=%d", e.Group.Raw(), e.Group.Keys, e.Group.Waiters))
			} else {
				got = append(got, e.Lock.Raw())
			}
		}
		after, more = page.After, page.More
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("%s: got %q, want %q", query, got, want)
	}
}

func TestBrowseSortsAnyKeys(t *testing.T) {
	s := newServer(t)
	for _, key := range hardKeys {
		s.acquire(key)
	}
	s.wantEntries("", len(hardKeys), slices.Sorted(slices.Values(hardKeys))...)
	s.wantError(http.MethodGet, "/lock/browse?limit=1001", http.StatusBadRequest, `invalid limit "1001"; use a number from 1 to 1000`)
}

func TestBrowseGroupsVisibleKeys(t *testing.T) {
	s := newServer(t)
	for _, key := range []string{"own/eu/1", "own/eu/2", "own/us/1", "other/1", "a", "z"} {
		s.acquire(key)
	}
	s.addWaiter("own/eu/2")
	s.wantEntries("delimiter=/", 6, "a", "other/1", "own/ keys=3 waiters=1", "z")
	s.wantEntries("delimiter=/&prefix=own/", 3, "own/eu/ keys=2 waiters=1", "own/us/1")
	s.wantEntries("delimiter=/&waiting=true", 1, "own/eu/2")
	s.wantEntries("delimiter=o&prefix=", 6, "a", "o keys=4 waiters=1", "z")
	s.actAsOperator()
	s.wantEntries("delimiter=o", 3, "o keys=3 waiters=1")
}

func TestContainsFindsVisibleKeysByAnyPart(t *testing.T) {
	s := newServer(t)
	s.stageHistory(nil, "own/staging", "own/staging/db", "own/prod", "staging")
	s.wantEntries("contains=staging", 3, "own/staging", "own/staging/db", "staging")
	s.wantEntries("prefix=staging", 1, "staging")
	s.wantEntries("prefix=own/&contains=d", 2, "own/prod", "own/staging/db")

	s.actAsOperator()
	s.wantEntries("contains=staging", 2, "own/staging", "own/staging/db")
	want := []string{"forced own/staging/db", "forced own/staging"}
	if _, got := s.history("event=forced&contains=staging"); !slices.Equal(got, want) {
		t.Errorf("got the records %q, want %q", got, want)
	}
}

func TestSearchForHoldersMatchesNotesAndListsTheMatches(t *testing.T) {
	s := newServer(t)
	s.acquire("alone", client.WithNote("Acme GET /"))
	for _, note := range []string{"acme 1", "bolt 1", "bolt 2", "bolt 3", "bolt 4", "core"} {
		s.acquire("gateway", client.Shared(), client.WithNote(note))
	}
	s.wantEntries("holder=ACME", 2, "alone", "gateway")
	s.wantEntries("holder=dune", 0)

	for text, want := range map[string]string{"core": "[core] false", "acme+1": "[acme 1] false", "bolt": "[bolt 1 bolt 2 bolt 3] true"} {
		var page Directory
		s.request(http.MethodGet, "/lock/browse?holder="+text, &page)
		lock, notes := page.Entries[0].Lock, []string{}
		for _, hold := range lock.Holds {
			notes = append(notes, hold.Holder.Note)
		}
		if got := fmt.Sprint(notes, lock.MoreHolds); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
