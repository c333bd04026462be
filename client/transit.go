package client

import (
	"context"
	"slices"
	"time"
)

// transitPoll is how often a renewal looks whether the earlier ones have been answered.
const transitPoll = 10 * time.Millisecond

// overtake makes ic take effect after the lock's unanswered renewals. l.renewing must be held.
//
// An X ensures that order, but ends a connection whose server may only be slow. So the renewals get as long as
// a ping for their replies. The lock matters more than a connection, so they get at most half of its time.
func (l *Lock) overtake(ic *idempotentCall) {
	now := l.client.now()
	ic.oldConns = l.unansweredConns
	ic.giveUpAt = min(l.unansweredAt+int64(l.client.opts.pingTimeout), now+(l.currentExpiry().lostAt-now)/2)
}

// awaitEarlierRenewals returns the old connections that may still carry a renewal. If an X on cn would end
// one of them, it first waits for their replies, until ic.giveUpAt or until the client closes.
func (ic *idempotentCall) awaitEarlierRenewals(ctx context.Context, cn *conn) ([]uint64, error) {
	c := ic.client
	for {
		oldConns, wouldEnd := slices.Clone(ic.oldConns), false
		for _, other := range c.router.openConns() {
			switch {
			case other == cn || !slices.Contains(oldConns, other.number):
			case !other.hasForgottenRenewals():
				oldConns = slices.DeleteFunc(oldConns, func(number uint64) bool { return number == other.number })
			case other.link.addr == cn.link.addr:
				wouldEnd = true
			}
		}

		if !wouldEnd || c.now() >= ic.giveUpAt || c.closing.Load() {
			return oldConns, nil
		}
		if err := ic.sleep(ctx, c, nil, transitPoll); err != nil {
			return nil, err
		}
	}
}

func (cn *conn) hasForgottenRenewals() bool {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	return len(cn.forgottenRenewals) > 0
}
