package store_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// SmallJournal makes a node compact its journal after about a hundred pairs.
const smallJournal = 4 << 10

func compactingHost(t *testing.T, mode replication.JournalMode) *journalHost {
	h := newJournalHost(t, mode)
	h.small = smallJournal
	return h.start()
}

func churnKey(c *nodetest.Caller, key string, pairs int) {
	for range pairs {
		c.Call("R " + c.Acquire("600", key) + " " + key)
	}
}

func TestCompactionUnderLoadKeepsEveryAnsweredDecision(t *testing.T) {
	t.Parallel()
	for _, mode := range []replication.JournalMode{replication.JournalOn, replication.JournalFsync} {
		h := compactingHost(t, mode)
		type probe struct {
			image
			key   string
			token uint64
		}
		probes := make([][]probe, 4)
		var clients sync.WaitGroup
		for i := range probes {
			c, key := h.Connect(), fmt.Sprint("k", i)
			clients.Go(func() {
				for range 5 {
					churnKey(c, key, 40)
					released := h.image()
					token := c.Acquire("600", key)
					probes[i] = append(probes[i], probe{released, key, 0}, probe{h.image(), key, nodetest.ParseToken(t, token)})
					c.Call("R " + token + " " + key)
					// A segment is preallocated to twice its records.
					if size := h.diskBytes(); size > 14*smallJournal {
						t.Errorf("journal %s: it takes %d bytes", mode, size)
					}
				}
			})
		}
		clients.Wait()
		for _, ofClient := range probes {
			for _, p := range ofClient {
				if mode == replication.JournalFsync {
					p.image = p.withoutPower()
				}
				next := p.host(t).start()
				if got := locksOf(next.Node)[p.key].Token; got != p.token || next.Warned("journal-damaged") {
					t.Errorf("journal %s: %s has the token %d, want %d; got the warnings %q", mode, p.key, got, p.token, next.Warnings())
				}
				next.Kill()
			}
		}
	}
}

// holdUp blocks the next such operation of the disk, and provokes a compaction to cause it. It returns
// once the operation is blocked.
func (h *journalHost) holdUp(op, name string) (resume func()) {
	var blocked atomic.Bool
	resumed := make(chan struct{})
	resume = sync.OnceFunc(func() { close(resumed) })
	h.disk.Before(func(o, n string) {
		if o == op && n == name && blocked.CompareAndSwap(false, true) {
			<-resumed
		}
	})
	c := h.Connect()
	h.TB.Cleanup(resume)
	// This is enough for a compaction, but no reply has to wait for it yet.
	for h.logBytes() <= 2*smallJournal {
		churnKey(c, "churn", 1)
	}
	poll.Until(h.TB, "the compaction is blocked", blocked.Load)
	return resume
}

// logBytes returns about the size of the first segment without its blank sectors.
func (h *journalHost) logBytes() (size int) {
	for sector := range slices.Chunk(h.disk.Files()["segment-0"], journal.SectorSize) {
		if sector[0] != 0 {
			size += len(bytes.TrimRight(sector[:journal.SectorSize-4], "\x00")) + 4
		}
	}
	return size
}

func TestGrantsGoOnWhileSnapshotWaitsForDisk(t *testing.T) {
	t.Parallel()
	for _, op := range []string{"sync", "rename"} {
		h := compactingHost(t, replication.JournalOn)
		resume := h.holdUp(op, "snapshot.new")
		h.grantAndRelease()
		h.image().expect(t, "held")
		resume()
	}
}

func TestNodeStallsOnceRepliesWaitForAHangingSnapshot(t *testing.T) {
	t.Parallel()
	h := compactingHost(t, replication.JournalOn)
	resume := h.holdUp("rename", "snapshot.new")
	defer resume()

	c := h.Connect()
	for i := 0; h.Node.Parts().Store.Journal.CommitTime() != lockcore.Forever; i++ { // Fill the segment.
		c.Acquire("600", fmt.Sprint(i, strings.Repeat("k", 500)))
	}
	h.Options.FailureTimeout, h.Options.Heartbeat = 100*time.Millisecond, 20*time.Millisecond
	h.Reload()
	poll.Until(t, "the node reports its disk", func() bool {
		h.Node.Parts().Store.Journal.Housekeep()
		return h.Node.Status().Journal.Stalled && !h.Node.Serving()
	})

	resume()
	poll.Until(t, "the node serves again", h.Node.Serving)
}

func TestJournalShrinksWithItsState(t *testing.T) {
	t.Parallel()
	h := compactingHost(t, replication.JournalOn)
	c := h.Connect()
	tokens := make([]string, 3000)
	for i := range tokens {
		tokens[i] = c.Acquire("600", fmt.Sprint("a/key/of/some/length/", i))
	}
	if size := h.diskBytes(); size < 30*smallJournal {
		t.Fatalf("the journal takes only %d bytes", size)
	}
	for i, token := range tokens {
		c.Call(fmt.Sprint("R ", token, " a/key/of/some/length/", i))
	}
	poll.Until(t, "the journal has shrunk, and the status has its size", func() bool {
		size := h.diskBytes()
		return size <= 14*smallJournal && h.Node.Status().Journal.Bytes == int64(size)
	})
	h.image().expect(t)
}
