package api

import (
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
	Pools(may replication.KeyFilter, limit int) (pools []replication.Pool, more bool)
}

var _ poolNode = (*replication.Node)(nil)

func servePools(v *view, w http.ResponseWriter, r *http.Request) error {
	p, err := parseParameters(r, "limit")
	if err != nil {
		return err
	}
	limit, err := p.number("limit", defaultPools, maxPools)
	if err != nil {
		return err
	}

	pools, more := v.pools(limit)
	response := adminapi.Pools{Source: source(v.node), Pools: make([]adminapi.Pool, len(pools)), More: more}
	for i := range pools {
		response.Pools[i] = v.poolOf(&pools[i])
	}
	return writeJSON(w, response)
}

// pools returns the pools of which the operator may see every member.
func (v *view) pools(limit int) (pools []replication.Pool, more bool) {
	if node, ok := v.node.(poolNode); ok {
		return node.Pools(v, limit)
	}
	return nil, false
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
			member.Holders = append(member.Holders, *lockOf(&m.Oldest[i]).Hold)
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
