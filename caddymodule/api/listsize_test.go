package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/testnode"
)

// largestResponse is 4 MiB of rows, and room for the fields around them.
const largestResponse = 4<<20 + 4<<10

// JSON writes each byte of these texts as six.
var (
	escapedNote   = strings.Repeat("<", wire.MaxNote)
	escapedPrefix = strings.Repeat("<", wire.MaxKey-8)
)

// team is a named connection whose acquires have one note.
type team struct {
	*nodetest.Caller
	note string
	tag  int
}

func (s *server) newTeam(note string) *team {
	c := nodetest.Dial(s.t, testnode.Listen(s.t, s.node))
	c.Greet("training-pipeline.gpu-worker-17.0123456789abcdefghijkl", 1)
	return &team{Caller: c, note: note}
}

// acquire returns the line of an acquire. rest has its lease, wait and key.
func (c *team) acquire(rest string) string {
	c.tag++
	if c.note == "" {
		return fmt.Sprintf("A#%d %s", c.tag, rest)
	}
	return fmt.Sprintf("A#%d+note=%s %s", c.tag, url.PathEscape(c.note), rest)
}

// fill takes all places of some keys.
func (c *team) fill(keys []string, places int) {
	for _, key := range keys {
		for range places {
			c.Send(c.acquire(fmt.Sprintf("3600/%d 0 %s", places, key)))
		}
		for range places {
			c.ExpectLines("A#")
		}
	}
}

// askForPool asks for one of the keys, which are full. The acquire waits, or is a try.
func (c *team) askForPool(keys []string, places int, wait string) {
	var lines []string
	for _, key := range keys {
		lines = append(lines, fmt.Sprintf("L %d %s", places, key))
	}
	c.Send(append(lines, c.acquire("3600 "+wait+" -"))...)
	if wait == "try" {
		c.ExpectLines("T#")
	} else {
		c.Expect("P", "P")
	}
}

func numberedKeys(prefix string, count int) (keys []string) {
	for i := range count {
		keys = append(keys, fmt.Sprint(prefix, i))
	}
	return keys
}

// getBounded decodes a response, which must not exceed largestResponse.
func (s *server) getBounded(path string, into any) {
	s.t.Helper()
	var text json.RawMessage
	if status := s.request(http.MethodGet, path, &text); status != http.StatusOK || len(text) > largestResponse {
		s.t.Fatalf("got status %d and %d bytes, want 200 and at most %d", status, len(text), largestResponse)
	}
	if err := json.Unmarshal(text, into); err != nil {
		s.t.Fatal(err)
	}
}

func TestFiftyPoolsOf64HeldMembersAreListedWhole(t *testing.T) {
	s := newServer(t)
	c := s.newTeam(strings.Repeat("a note of 100 bytes ", 5))
	for n := range 50 {
		keys := numberedKeys(fmt.Sprintf("research/gpu/rack-%d.example.com/", n), 64)
		c.fill(keys, 1)
		for range 20 {
			c.askForPool(keys, 1, "0")
		}
	}

	var got adminapi.Pools
	s.getBounded("/lock/pools", &got)
	if len(got.Pools) != 50 || got.More {
		t.Fatalf("got %d pools, more = %t; want all 50", len(got.Pools), got.More)
	}
	for _, p := range got.Pools {
		if len(p.Members) != 64 || len(p.Queue) != 20 || p.Members[63].Holders[0].Holder.Note != c.note {
			t.Errorf("%s lacks members, waiters or notes", p.Name)
		}
	}
}

func TestListOfOverlappingPoolsEndsWithMore(t *testing.T) {
	for name, c := range map[string]struct {
		prefix, note string
		// holders is how many holders of each member the list has room for.
		holders int
	}{
		"no notes":               {"gpu/", "", 8},
		"longest notes and keys": {strings.Repeat("k", len(escapedPrefix)), strings.Repeat("n", wire.MaxNote), 8},
		"one pool is too large":  {escapedPrefix, escapedNote, 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			team, keys := s.newTeam(c.note), numberedKeys(c.prefix, 264)
			team.fill(keys, 8)
			for n := range 8 {
				team.askForPool(keys[n:n+256], 8, "0")
			}

			var got adminapi.Pools
			s.getBounded("/lock/pools?limit=1000", &got)
			if len(got.Pools) == 0 || !got.More {
				t.Fatalf("got %d pools, more = %t; want at least the first, and more", len(got.Pools), got.More)
			}
			for _, p := range got.Pools {
				last := p.Members[len(p.Members)-1]
				if len(p.Members) != 256 || p.InUse != 2048 || last.HolderCount != 8 || len(last.Holders) != c.holders {
					t.Errorf("got %d members, %d places in use, and %d of %d holders; want 256, 2048, and %d of 8",
						len(p.Members), p.InUse, len(last.Holders), last.HolderCount, c.holders)
				}
			}
		})
	}
}

func TestLimitOfPoolsSetsMoreOnlyIfOneIsLeftOut(t *testing.T) {
	s := newServer(t)
	c, keys := s.newTeam(""), numberedKeys("gpu/", 3)
	c.fill(keys, 1)
	c.askForPool(keys[:2], 1, "try")
	c.askForPool(keys[1:], 1, "0")

	for limit, wantMore := range map[int]bool{1: true, 2: false} {
		var got adminapi.Pools
		s.getBounded(fmt.Sprint("/lock/pools?limit=", limit), &got)
		if len(got.Pools) != limit || got.More != wantMore || got.Pools[0].Name != "gpu/{1..2}" {
			t.Errorf("limit %d: got %+v, want the pool with a waiter first, and more = %t", limit, got, wantMore)
		}
	}
}

func TestQueueThatRepeatsALongBlockerIsCutButCounted(t *testing.T) {
	for name, c := range map[string]struct {
		key, note string
		wantWhole bool
	}{
		"ordinary": {"billing/report", strings.Repeat("n", wire.MaxNote), true},
		"escaped":  {escapedPrefix, escapedNote, false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer(t)
			team := s.newTeam(c.note)
			team.fill([]string{c.key}, 1)
			for range 1000 {
				team.Send(team.acquire("3600 0 " + c.key))
			}
			team.Expect("P", "P")

			var got adminapi.Detail
			s.getBounded("/lock/keys/?key="+url.QueryEscape(c.key), &got)
			if got.Waiters != 1000 || got.Queue[0].Place != 1 || (len(got.Queue) == 1000) != c.wantWhole {
				t.Errorf("got %d of %d waiters, want the head of 1000; whole = %t", len(got.Queue), got.Waiters, c.wantWhole)
			}
		})
	}
}

func TestLargeHistoryComesInSmallPagesWithoutGaps(t *testing.T) {
	s := newServer(t)
	options := testnode.Options()
	options.LongWait = time.Nanosecond
	s.node.Reconfigure(testnode.Settings(options))
	c, keys := s.newTeam(escapedNote), numberedKeys("gpu/", 4)
	c.fill(keys, 8)
	const waitsPerKey = 30
	for _, key := range keys {
		for range waitsPerKey {
			c.Send(c.acquire("3600/8 0.01 " + key))
		}
	}
	for range len(keys) * waitsPerKey {
		c.ExpectLines("T#")
	}

	seen, pages := make(map[uint64]bool), 0
	for page := (adminapi.History{More: true}); page.More; pages++ {
		path := fmt.Sprint("/lock/history?event=wait&limit=1000&before=", page.Before)
		page = adminapi.History{}
		s.getBounded(path, &page)
		for i := range page.Records {
			seen[page.Records[i].ID] = true
		}
	}
	if len(seen) != len(keys)*waitsPerKey || pages < 2 {
		t.Errorf("got %d records in %d pages, want %d in several", len(seen), pages, len(keys)*waitsPerKey)
	}

	var export adminapi.History
	s.request(http.MethodGet, "/lock/history?event=wait&limit=10000", &export)
	if export.More {
		t.Errorf("got only %d records with the greatest limit, want all", len(export.Records))
	}
}

func TestKeysWithLongNotesComeInSmallPagesWithoutGaps(t *testing.T) {
	s := newServer(t)
	keys := numberedKeys("gpu/", 150)
	s.newTeam(escapedNote).fill(keys, holdsPerListedKey)

	seen, pages := make(map[string]bool), 0
	for page := (adminapi.Page{More: true}); page.More; pages++ {
		path := "/lock/keys?limit=1000&after=" + page.After
		page = adminapi.Page{}
		s.getBounded(path, &page)
		for i := range page.Keys {
			seen[page.Keys[i].Raw()] = true
		}
	}
	if len(seen) != len(keys) || pages < 2 {
		t.Errorf("got %d keys in %d pages, want %d in several", len(seen), pages, len(keys))
	}
}
