package history

import (
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/test/effort"
)

// rig feeds effects to a history, on a clock of its own.
type rig struct {
	*History
	now time.Duration
	// skew is how far the wall clock is off.
	skew time.Duration
}

func newRig(maxHistory int) *rig {
	r, ledger := new(rig), new(quota.Ledger)
	e := env.New(env.Runtime{Simulated: true, Clock: func() (time.Duration, time.Time) { return r.now, time.Unix(1e9, 0).Add(r.now + r.skew) }})
	o := *e.Options()
	o.MaxHistory = maxHistory
	e.SetOptions(o)
	r.History = New(e, shards.New(e, service.NewState(), ledger), ledger)
	return r
}

func (r *rig) pass(d time.Duration) {
	r.now += d
	r.Housekeep()
}

func (r *rig) timeOut(key []byte, owner *lockcore.Owner, waited time.Duration) {
	effects := [...]lockcore.Effect{{Kind: lockcore.TimedOut, Key: key, Owner: owner, Waited: true, Age: waited}}
	r.Observe(r.shards.Of(key).Index(), effects[:], shards.Cause{})
}

func (r *rig) has(key string) bool { return len(r.Records(Query{Key: key, Limit: 1}).Records) == 1 }

func heapBytes() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// This test runs alone, because it measures the heap.
func TestMillionKeysTimeOutInFixedMemoryAndRareRecordsStay(t *testing.T) {
	effort.SkipUnlessFull(t, "records a million waits")
	const maxHistory, others = 1 << 20, 7 << 20
	r, flood, job := newRig(maxHistory), &lockcore.Owner{Client: "flood"}, &lockcore.Owner{Client: "job"}
	before := heapBytes()
	r.timeOut([]byte("before"), job, time.Second)
	r.timeOut([]byte("stuck"), job, time.Hour)
	var key []byte
	for i := range int64(1_000_000) {
		key = strconv.AppendInt(append(key[:0], "key/"...), i, 10)
		r.timeOut(key, flood, time.Second)
		if i%100 == 0 {
			r.timeOut([]byte("busy"), flood, 900*time.Millisecond)
		}
		if i == 500_000 {
			r.timeOut([]byte("during"), job, time.Second)
		}
		if i%50_000 == 0 {
			r.pass(time.Second)
		}
	}
	page, used := r.Records(Query{Limit: 1}), heapBytes()-before
	t.Logf("the records count %d bytes, and the heap grew by %d", page.Bytes, used)
	if page.Bytes > maxHistory || page.Bytes < maxHistory*9/10 || used > maxHistory+others || page.ThinnedUntil.IsZero() {
		t.Errorf("got %d bytes of records and %d in all, thinned until %s; want a full archive within its limit", page.Bytes, used, page.ThinnedUntil)
	}
	for _, rare := range []string{"before", "stuck", "during"} {
		if !r.has(rare) {
			t.Errorf("the flood displaced the record of %q", rare)
		}
	}
	hour, _ := r.Contended(2, nil)
	if hour[0].Key != "busy" || hour[0].Total > 9000*time.Second || hour[0].Total < 8000*time.Second || hour[1].Key != "stuck" {
		t.Errorf("got %+v and %+v, want busy with almost 9000s, and stuck", hour[0], hour[1])
	}
}

// This test runs alone, because it measures the heap. The bound is the one in the manual.
func TestDayOfTheLongestKeysStaysWithinTheStatedMemory(t *testing.T) {
	const maxHistory, others = 1 << 20, 28 << 20
	before := heapBytes()
	r, long := newRig(maxHistory), strings.Repeat("k", 1010)
	for i := range 100 {
		r.pass(map[bool]time.Duration{true: time.Hour, false: 5 * time.Minute}[i < 80])
		for j := range map[bool]int{true: 400, false: 8000}[i < 99] {
			id := strconv.Itoa(i*10_000 + j)
			r.timeOut([]byte(id+long), &lockcore.Owner{Client: id}, time.Second)
		}
	}
	used := heapBytes() - before
	t.Logf("the heap grew by %d bytes", used)
	if used > maxHistory+others || len(r.day.buckets) > 25 || len(r.hour.buckets) > 13 {
		t.Errorf("got %d bytes in %d and %d buckets", used, len(r.hour.buckets), len(r.day.buckets))
	}
}

func TestNightOfTimeoutsOnOneKeyLeavesTheRareRecord(t *testing.T) {
	t.Parallel()
	r, owner := newRig(256<<10), &lockcore.Owner{Client: "one for all"}
	r.timeOut([]byte("rare"), owner, time.Second)
	for range 12 * 60 {
		r.pass(time.Minute)
		for range 120 {
			r.timeOut([]byte("flood"), owner, time.Second)
		}
	}
	if newest := r.Records(Query{Limit: 1}).Records[0]; !r.has("rare") || newest.Until != r.env.Wall() {
		t.Errorf("want the rare record and the newest of the flood, got the newest of %s", newest.Until)
	}
}

func TestOldLoadAndContentionAreForgotten(t *testing.T) {
	t.Parallel()
	r := newRig(1 << 20)
	r.timeOut([]byte("k"), new(lockcore.Owner), time.Second)
	for range 26 * 60 {
		r.pass(time.Minute)
	}
	points := r.Series()
	if _, day := r.Contended(1, nil); len(day) > 0 || len(points) != 1440 || points[1439].Time != r.env.Wall() {
		t.Errorf("got %d keys and %d points, want none and those of the last day", len(day), len(points))
	}
}

func TestBusyProgramLosesOneLevelInEachQuietHour(t *testing.T) {
	t.Parallel()
	e := &lockcore.Effect{Key: []byte("k"), Owner: &lockcore.Owner{Client: "shop"}}
	for quiet, want := range map[time.Duration]int{time.Hour: levels - 2, 3 * time.Hour: levels - 4, 1000 * time.Hour: 0} {
		c := new(crowd)
		for range crowded {
			c.count(0, Released, e, true)
		}
		if got := c.count(lockcore.Instant(quiet), Released, e, true); got != want {
			t.Errorf("after %s: got level %d, want %d", quiet, got, want)
		}
	}
}

// hold records a noted hold of a new client, as an HTTP request or a command makes it.
func (r *rig) hold(team, name, key string, kind Kind, outcome wire.Outcome) {
	id := wire.ClientID(name, "host", fmt.Sprintf("%022d", r.archive.lastNumber))
	e := &lockcore.Effect{Key: []byte(key), Owner: &lockcore.Owner{Identity: team, Client: id, Note: key}}
	r.observers[0].recordHold(kind, e, ending{outcome: outcome}.complete)
}

// Each record of these floods has a new client and a new key, so it counts as rare.
func TestFloodOfNewClientsAndKeysLeavesOtherTeamsRecordsAndFailedDeploys(t *testing.T) {
	t.Parallel()
	const maxHistory, failed = 64 << 10, wire.Outcome(3)
	for name, flood := range map[string]struct {
		team    string
		kind    Kind
		outcome wire.Outcome
	}{
		"releases":  {"shop", Released, 0},
		"expiries":  {"shop", Expired, 0},
		"failures":  {"shop", Released, failed},
		"anonymous": {"", Released, 0},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(maxHistory)
			var kept []string
			deploy := func(team string, outcome wire.Outcome) {
				key := fmt.Sprint(team, "/deploy/", len(kept))
				r.hold(team, "http", key, Released, outcome)
				kept = append(kept, key)
			}

			for hour := range 3 {
				deploy("billing", 0)
				deploy("billing", failed)
				if !flood.outcome.Failed() {
					deploy(flood.team, failed)
				}
				for i := range 500 {
					r.hold(flood.team, "http", fmt.Sprint("order/", hour, "/", i), flood.kind, flood.outcome)
				}
				r.pass(time.Hour)
			}

			for _, key := range append(kept, "order/2/499") {
				if !r.has(key) {
					t.Errorf("the flood displaced the record of %q", key)
				}
			}
			page := r.Records(Query{Limit: 1})
			if page.Bytes > maxHistory || page.Bytes < maxHistory*9/10 {
				t.Errorf("got %d bytes of records, want a full archive within %d", page.Bytes, maxHistory)
			}
		})
	}
}
