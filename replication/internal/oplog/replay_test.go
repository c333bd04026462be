package oplog

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// counter issues tokens.
type counter struct{ last uint64 }

func (c *counter) Next() uint64 {
	c.last++
	return c.last
}

// unlimited is a quota without a limit.
type unlimited struct{}

func (unlimited) Take() bool { return true }
func (unlimited) Force()     {}
func (unlimited) Return()    {}

func newTable() *lockcore.Table {
	return lockcore.NewTable(&counter{}, unlimited{}, lockcore.Limits{MaxWaiters: 100, Grace: 3 * time.Second})
}

// content lists a table's holders and resendable waiters.
func content(now lockcore.Instant, t *lockcore.Table) (lines []string) {
	t.Snapshot(now, func(h *lockcore.Held) {
		lines = append(lines, fmt.Sprintf("%s: held by %s#%d with %d, lease %s, left %s", h.Key, h.Owner.Client, h.Tag, h.Token, h.Lease, h.Left))
	}, func(w *lockcore.Waiting) {
		if w.Survives() {
			lines = append(lines, fmt.Sprintf("%s: %s#%d waits", w.Key, w.Owner.Client, w.Tag))
		}
	})
	slices.SortStableFunc(lines, func(a, b string) int { return int(a[0]) - int(b[0]) })
	return lines
}

func TestReplayedEntriesReproduceTable(t *testing.T) {
	t.Parallel()
	for seed := range uint64(100) {
		d := rand.New(rand.NewPCG(seed, 1))
		original, copied := newTable(), newTable()
		var owners Owners
		var now lockcore.Instant
		for range 400 {
			now = now.Add(time.Duration(d.IntN(500)) * time.Millisecond)
			for _, e := range decide(d, now, original) {
				var entry, got Entry
				if !entryOf(&e, &entry) {
					continue
				}
				if _, err := ReadEntry(AppendEntry(nil, &entry), &got, &owners); err != nil {
					t.Fatalf("seed %d: %+v: %v", seed, entry, err)
				}
				if err := got.Apply(now, copied); err != nil {
					t.Fatalf("seed %d: applying %+v: %v", seed, got, err)
				}
			}
			if want, got := content(now, original), content(now, copied); !slices.Equal(want, got) {
				t.Fatalf("seed %d: got copy\n%q\nwant\n%q", seed, got, want)
			}
		}
	}
}

// callers serve as both owners and connections. The last one is unnamed.
var callers = []*lockcore.Owner{{Client: "anna"}, {Client: "bert"}, {Client: "carl"}, {}}

// decide makes a random call to the table.
func decide(d *rand.Rand, now lockcore.Instant, t *lockcore.Table) []lockcore.Effect {
	caller := callers[d.IntN(len(callers))]
	key := []byte{byte('a' + d.IntN(3))}
	lease := time.Duration(1+d.IntN(5)) * time.Second
	tag := uint64(d.IntN(4))
	if caller.Client == "" {
		tag = 0
	}
	var token uint64
	t.Snapshot(now, func(h *lockcore.Held) {
		if h.Key[0] == key[0] {
			token = h.Token
		}
	}, func(*lockcore.Waiting) {})
	switch d.IntN(10) {
	case 0, 1, 2, 3:
		wait := []time.Duration{0, time.Second, 4 * time.Second, lockcore.Forever}[d.IntN(4)]
		return t.Acquire(now, &lockcore.Acquire{Conn: caller, Owner: caller, Tag: tag, Lease: lease, Wait: wait, Key: key})
	case 4, 5:
		return t.Release(now, &lockcore.Release{Conn: caller, Token: token, Key: key})
	case 6:
		return t.Keep(now, &lockcore.Keep{Conn: caller, Token: token, Lease: lease, Key: key})
	case 7:
		return t.Cancel(now, &lockcore.Cancel{Conn: caller, Owner: caller, Target: tag, Key: key})
	case 8:
		return t.Disconnect(now, caller)
	default:
		return t.Tick(now)
	}
}
