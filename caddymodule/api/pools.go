package api

import (
	"iter"
	"net/http"
	"slices"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
)

// Default and maximum numbers of pools in a response.
const (
	defaultPools = 100
	maxPools     = 1000
)

// poolNode is a [Node] that knows pools.
type poolNode interface {
	AllPools(may replication.KeyFilter) iter.Seq[replication.Pool]
	PoolsAfter(may replication.KeyFilter, name string) iter.Seq[replication.Pool]
}

var _ poolNode = (*replication.Node)(nil)

func servePools(v *view, w http.ResponseWriter, r *http.Request) error {
	p, err := parseParameters(r, "limit", "after")
	if err != nil {
		return err
	}
	limit, err := p.number("limit", defaultPools, maxPools)
	if err != nil {
		return err
	}

	after, err := p.after()
	if err != nil {
		return err
	}

	page := adminapi.Pools{Source: source(v.node), Pools: []adminapi.Pool{}}
	node, ok := v.node.(poolNode)
	if !ok {
		return writeJSON(w, page)
	}
	list := node.AllPools(v)
	if p.Has("after") {
		list = node.PoolsAfter(v, after)
	}
	var last string
	page.Pools, last, page.More = v.firstPools(list, limit)
	if page.More && p.Has("after") {
		page.After = cursor.EncodeToString([]byte(last))
	}
	return writeJSON(w, page)
}

// firstPools converts the first pools of a list, and returns the exact name of the last one. It reports whether
// limit or maxListBytes has left some out. It never leaves out the first.
func (v *view) firstPools(list iter.Seq[replication.Pool], limit int) (pools []adminapi.Pool, last string, more bool) {
	pools = []adminapi.Pool{}
	total := 0
	for p := range list {
		if len(pools) == limit {
			return pools, last, true
		}

		pool := v.poolOf(&p)
		size := poolBytes(pool)
		if size > maxListBytes {
			// With one holder for each member, a pool fits whatever its keys and notes are.
			for i := range pool.Members {
				m := &pool.Members[i]
				m.Holders = m.Holders[:min(len(m.Holders), 1)]
			}
			size = poolBytes(pool)
		}

		total += size
		if total > maxListBytes && len(pools) > 0 {
			return pools, last, true
		}
		pools, last = append(pools, pool), p.Name
	}
	return pools, last, false
}

// poolBytes is like jsonBytes. It encodes one member at a time, because a whole pool can take 10 MB.
func poolBytes(pool adminapi.Pool) (size int) {
	for i := range pool.Members {
		size += jsonBytes(&pool.Members[i])
	}
	pool.Members = nil
	return size + jsonBytes(&pool)
}

// maxIdlePools is the most idle pools in the status.
const maxIdlePools = 20

// idlePoolNode is a [Node] that finds idle pools.
type idlePoolNode interface {
	IdlePools(may replication.KeyFilter) []replication.IdlePool
}

var _ idlePoolNode = (*replication.Node)(nil)

// idlePools returns the idle pools of which the operator may see the members and the first waiter.
func (v *view) idlePools() (idle []adminapi.IdlePool) {
	node, ok := v.node.(idlePoolNode)
	if !ok {
		return nil
	}
	for _, p := range node.IdlePools(v) {
		seesFirst := p.First.Wants.Key == p.Name || v.Includes([]byte(p.First.Wants.Key))
		if seesFirst && len(idle) < maxIdlePools {
			idle = append(idle, adminapi.IdlePool{
				Key: adminapi.KeyOf(p.Name), Free: p.Free, Waiters: p.Waiters, Lasted: adminapi.Seconds(p.Lasted), First: v.waiterOf(&p.First),
			})
		}
	}
	return idle
}

func (v *view) poolOf(p *replication.Pool) adminapi.Pool {
	pool := adminapi.Pool{
		Name: adminapi.KeyOf(p.Name).Text, Waiters: p.Waiters, LongestWait: adminapi.Seconds(p.Waited),
		Queue: v.waitersOf(p.Queue), MayRemoveWaiters: v.mayRemoveWaiters(p.Name),
	}
	for _, m := range p.Members {
		member := adminapi.PoolMember{Key: adminapi.KeyOf(m.Key), HolderCount: m.Holders, Holders: []adminapi.Hold{}}
		if m.Limit != lockcore.Unlimited {
			member.Limit = max(1, int(m.Limit))
		}
		if f := m.Failures; f.Failed > 0 {
			member.Failures = &adminapi.Failures{Failed: f.Failed, Runs: f.Runs, Last: timeOf(f.Last), ExitCode: f.Outcome.ExitCode()}
		}
		for i := range m.Oldest {
			member.Holders = append(member.Holders, *v.lockOf(&m.Oldest[i]).Hold)
		}

		pool.Members = append(pool.Members, member)
		pool.Places += member.Limit
		pool.InUse += placesInUse(&m, member.Limit)
	}

	if slices.ContainsFunc(pool.Members, func(m adminapi.PoolMember) bool { return m.Limit == 0 }) {
		pool.Places = 0
	}
	return pool
}

// placesInUse counts all places of a member whose holders tolerate no other, as when it is out of service.
func placesInUse(m *replication.PoolMember, places int) int {
	switch {
	case places == 0:
		return m.Holders
	case slices.ContainsFunc(m.Oldest, func(l replication.Lock) bool { return int64(l.Limit) <= int64(m.Holders) }):
		return places
	}
	return min(places, m.Holders)
}
