package sim

import "github.com/caddylock/caddylock/lockcore"

// keyUse is the way in which the clients of a shared workload use a key.
type keyUse int

const (
	// useReadWrite has many readers and some writers.
	useReadWrite keyUse = iota
	// useSemaphore has one limit at a time, which changes as in a series of deployments.
	useSemaphore
	// useAny mixes all kinds of holder.
	useAny
	numKeyUses
)

// sharedClients is how many more clients a shared workload has, so that semaphores fill up.
const sharedClients = 2

// share turns a plan's workload into one with holders of all kinds.
func (p *plan) share() {
	r := newRNG(^p.seed)
	p.clients += sharedClients
	if p.class == crashes || p.class == wild {
		r.skip()
	}
	for range p.keys {
		p.uses = append(p.uses, keyUse(r.IntN(int(numKeyUses))))
	}
}

// pickLimit returns the limit for a new acquire of a key.
func (w *world) pickLimit(key int) lockcore.Limit {
	if w.plan.uses == nil {
		return lockcore.Exclusive
	}
	switch w.plan.uses[key] {
	case useReadWrite:
		return pick(w.rand, lockcore.Exclusive, lockcore.Unlimited, lockcore.Unlimited, lockcore.Unlimited)
	case useSemaphore:
		deployment := w.now / (5 * w.plan.options.FailureTimeout)
		return [...]lockcore.Limit{2, 4, 3}[deployment%3]
	default:
		return pick(w.rand, lockcore.Exclusive, 2, 3, 3, 5, lockcore.Unlimited, lockcore.Unlimited)
	}
}
