package client

import (
	"context"
	"fmt"
	"slices"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// poolAcquisition is what an acquisition adds for a pool. The key of that acquisition is the pool's name.
type poolAcquisition struct {
	keys []string
	take int
	// members is the list of the latest attempt, of which usable are not excluded.
	members []wire.Member
	usable  int
	// interrupted reports whether a server may have stopped after granting only some of the members.
	interrupted bool
	// locks is the result.
	locks []*Lock
}

// prepare adds the members to a request, with their current limits.
func (p *poolAcquisition) prepare(req *wire.Request, o *lockOptions) error {
	p.usable = 0
	for i, key := range p.keys {
		limit := maxHolders(o.limit)
		if o.limitOf != nil {
			limit = (*o.limitOf)(key)
		}

		m := &p.members[i]
		m.Excluded = limit == 0
		if m.Excluded {
			continue
		}

		var err error
		m.Limit, err = wireLimit(limit)
		if err != nil {
			return fmt.Errorf("member %q: %w", key, err)
		}
		p.usable++
	}

	req.Key = []byte(wire.PoolKey)
	req.Limit = 0
	req.Members = p.members
	req.Take = p.take
	req.Recheck = o.limitOf != nil
	return nil
}

// grantedMembers creates the locks of a pool's grant, and returns the first. An unanswered attempt may have
// got other members from another node, so those are abandoned now, and the granted ones when their locks end.
func (a *acquisition) grantedMembers(ctx context.Context, res *result, oldConns []uint64, last *conn) (first *Lock, err error) {
	p := a.opts.pool
	p.locks = nil
	for _, g := range res.pool.grants {
		l, closed := a.newLock(ctx, res, last.identity, grant{p.keys[g.Index], g.Token, p.members[g.Index].Limit})
		if closed != nil {
			err = closed // Close releases the others.
			continue
		}
		l.toAbandon = a.toAbandon(oldConns, last).only(func(key string) bool { return key == l.key })
		p.locks = append(p.locks, l)
	}

	a.client.abandon(a.toAbandon(oldConns, last).only(func(key string) bool {
		return !slices.ContainsFunc(p.locks, func(l *Lock) bool { return l.key == key })
	}))
	if err != nil {
		return nil, err
	}

	if last.identity.copied.Load() {
		for _, l := range p.locks {
			_ = l.lose(ErrCopied)
		}
	}
	return p.locks[0], nil
}

// noteInterruption records an attempt that was not decided. p may be nil.
func (p *poolAcquisition) noteInterruption() {
	if p != nil && p.take > 1 {
		p.interrupted = true
	}
}

// mayHoldSome reports whether the acquire needs a cancellation even after a timeout. p may be nil.
func (p *poolAcquisition) mayHoldSome() bool { return p != nil && p.interrupted }

// poolResult is what the reply to a request with members adds to a result.
type poolResult struct {
	grants []wire.Grant
	// refused is the key of a refusal. It is a member if that has caused it.
	refused string
}

// poolResultOf returns nil unless req has members.
func poolResultOf(r *wire.Reply, req *wire.Request) (res *poolResult, err error) {
	if req.Members == nil {
		return nil, nil
	}

	res = &poolResult{refused: string(r.Key)}
	if r.Kind == wire.KindMembers {
		res.grants, err = r.Grants(req)
	}
	return res, err
}

// nameMember makes a refusal name the member that has caused it, if any. p may be nil.
func (p *poolAcquisition) nameMember(err error, res *result) error {
	refused, ok := err.(*RefusedError)
	if !ok || p == nil || refusesClient(err) || !slices.Contains(p.keys, res.pool.refused) {
		return err
	}
	refused.Key = res.pool.refused
	return fmt.Errorf("member %q: %w", refused.Key, err)
}
