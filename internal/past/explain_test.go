package past

import (
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
)

func TestACauseSaysHowAClientHeld(t *testing.T) {
	t.Parallel()
	on := func(key string) adminapi.PastHold { return adminapi.PastHold{Member: new(adminapi.KeyOf(key))} }
	for want, holds := range map[string][]adminapi.PastHold{
		"":             {{}},
		"as a reader":  {{Sharing: adminapi.Sharing{Kind: "shared"}}},
		"on gpu/0":     {on("gpu/0")},
		"on 2 members": {on("gpu/0"), on("gpu/1")},
		"in 2 holds":   {{}, {}},
		"in 3 holds":   {on("gpu/0"), on("gpu/1"), on("gpu/0")},
	} {
		if got := heldBy(holds).Detail; got != want {
			t.Errorf("the detail is %q, want %q", got, want)
		}
	}
}

func TestAReaderLearnsThatTheEarlierWaiterWouldNotShare(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		own, ahead lockcore.Limit
		want       string
	}{
		{lockcore.Unlimited, lockcore.Exclusive, "db exclusively"},
		{3, lockcore.Exclusive, "db exclusively"},
		{3, 2, "db (limit 2)"},
		{lockcore.Exclusive, lockcore.Exclusive, "db"},
	} {
		var r replication.Record
		r.Limit = c.own
		r.Parts = slices.Grow(r.Parts, 1)[:1] // The type of a part is internal to replication.
		r.Parts[0].Ahead = &replication.Blocker{Claim: replication.Wants{Key: "db", Limit: c.ahead}}
		if got := partsOf(&r, func([]byte) bool { return true })[0].Wants.Text; got != c.want {
			t.Errorf("limit %d behind limit %d: got %q, want %q", c.own, c.ahead, got, c.want)
		}
	}
}

func TestWaitInADeepQueueBorrowsOnlyTheMostTellingRecords(t *testing.T) {
	t.Parallel()
	at := func(second int) time.Time { return time.Unix(int64(second), 0) }
	wait := func(from, until int, reason string) adminapi.Record {
		r := adminapi.Record{Event: "wait", Key: adminapi.KeyOf("k"), From: at(from), Until: at(until)}
		r.Wants = &adminapi.Wants{Key: r.Key}
		r.Parts = []adminapi.Part{{Stretch: adminapi.Stretch{From: r.From, Until: r.Until}, Reason: reason}}
		return r
	}

	// Each earlier waiter held the key for a second. The records of the next node know nothing.
	var others []adminapi.Record
	for i := range 1000 {
		r := wait(0, i+1, adminapi.PartHeld)
		r.Holders = []adminapi.PastHold{{Token: uint64(len(others) + 1), From: at(i), Until: at(i + 1)}}
		others = append(others, wait(0, 1000, adminapi.PartElsewhere), r)
	}
	mine := wait(0, 1000, adminapi.PartElsewhere)

	x := &explanation{record: &mine, holds: make(map[uint64]adminapi.PastHold)}
	x.borrow(others)
	if len(x.holds) != maxBorrowed || x.held.Length() != 1000*time.Second {
		t.Errorf("got %d holds and %s held, want %d and the whole wait", len(x.holds), x.held.Length(), maxBorrowed)
	}
}
