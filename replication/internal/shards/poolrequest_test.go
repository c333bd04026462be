package shards

import (
	"fmt"
	"testing"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// crowdedPool has the most members that a pool can have. All are held, and one acquire waits.
type crowdedPool struct {
	set    *Set
	conn   *stubConn
	owner  *lockcore.Owner
	demand *lockcore.Demand
}

func newCrowdedPool(t testing.TB) *crowdedPool {
	p := &crowdedPool{decidingSet(t), new(stubConn), &lockcore.Owner{Client: "c"}, &lockcore.Demand{Take: 1}}
	for i := range wire.MaxMembers {
		p.demand.Members = append(p.demand.Members, lockcore.Member{Key: fmt.Append(nil, "shard/", i), Limit: lockcore.Exclusive})
	}

	var last PoolResult
	for tag := range uint64(wire.MaxMembers + 1) {
		last = p.set.Pools.Acquire(p.request(tag + 1))
	}
	if !last.Queued {
		t.Fatalf("got %+v, want a waiter", last)
	}
	return p
}

func (p *crowdedPool) request(tag uint64) *PoolRequest {
	return &PoolRequest{
		Now: p.set.env.Now(), Demand: p.demand, Requester: p.conn, Collector: p.conn, MayDecide: func() bool { return true },
		Acquire: lockcore.Acquire{Conn: p.conn, Owner: p.owner, Tag: tag, Lease: lockcore.Forever, Wait: lockcore.Forever, Key: []byte("pool")},
	}
}

// queueAndCancel adds a second waiter, and cancels it.
func (p *crowdedPool) queueAndCancel() {
	r := p.request(1000)
	p.set.Pools.Acquire(r)
	p.set.Pools.Cancel(r, &lockcore.Cancel{Conn: p.conn, Owner: p.owner, Target: r.Acquire.Tag, Key: r.Acquire.Key})
}

// A cancel visits each member. If each visit woke the pool, it would read all members again, and allocate their list.
func TestCancelDoesNotWakeThePoolForEachMember(t *testing.T) {
	p := newCrowdedPool(t)
	if allocs := testing.AllocsPerRun(3, p.queueAndCancel); allocs >= wire.MaxMembers {
		t.Errorf("got %.0f allocations, want fewer than one for each of the %d members", allocs, wire.MaxMembers)
	}
}

func BenchmarkQueueAndCancelInLargestPool(b *testing.B) {
	p := newCrowdedPool(b)
	b.ReportAllocs()
	for b.Loop() {
		p.queueAndCancel()
	}
}
