package shards

import (
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// maxPlanned bounds one shard's planned expiries, which no memory limit covers.
const maxPlanned = 4096

// plannedExpiries has the tokens of holders that are done, and leave their locks to expire on
// purpose. Operators should not take such an expiry for a crash. The set affects only reports, so
// it is neither replicated nor stored.
type plannedExpiries map[uint64]struct{}

// follow notes final renewals, and sets [lockcore.Effect.Planned] in the expiries that end them.
// It is small enough to be inlined, so a grant or release usually costs no call.
func (p *plannedExpiries) follow(e *lockcore.Effect) {
	if e.Kind == lockcore.Kept || *p != nil {
		p.update(e)
	}
}

func (p *plannedExpiries) update(e *lockcore.Effect) {
	switch e.Kind {
	case lockcore.Kept:
		if wire.IsFinalTag(e.Tag) {
			p.add(e.Token)
		} else if e.Conn != nil { // The node itself prolongs leases after an outage.
			p.remove(e.Token)
		}
	case lockcore.Expired:
		e.Planned = p.remove(e.Token)
	case lockcore.Released, lockcore.Evicted:
		p.remove(e.Token)
	case lockcore.Conflicted:
		p.remove(e.Lost.Token)
	}
}

func (p *plannedExpiries) add(token uint64) {
	if *p == nil {
		*p = make(plannedExpiries)
	}
	if len(*p) < maxPlanned {
		(*p)[token] = struct{}{}
	}
}

func (p *plannedExpiries) remove(token uint64) (found bool) {
	_, found = (*p)[token]
	if delete(*p, token); len(*p) == 0 {
		*p = nil
	}
	return found
}
