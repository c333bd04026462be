package session

import (
	"github.com/caddylock/caddylock/internal/campaign"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// offerSilence is how long a connection may stay silent after an offer. It is closed before the offer ends,
// because otherwise each of a frozen client's waiters would get an offer in turn.
const offerSilence = lockcore.OfferTime - HousekeepingInterval

const errOfferIgnored wire.Malformed = "nothing was heard after an offer; answer O at once, on the same connection"

// mayMissOffer reports whether an offer goes to the candidate for one key, which loses only its place if it stays
// silent. Its program may just be busy, and needs the connection to renew its other locks. Unlike a proxy or the
// user of a pool, it rarely has more waiters in the same queue.
func mayMissOffer(offer *lockcore.Effect) bool {
	return offer.Take == 0 && campaign.IsCandidate(offer.Wait)
}

// noteOffer starts the time of offerSilence, unless it runs already.
func (c *Conn) noteOffer() {
	if _, unanswered := c.unansweredOffer(); !unanswered {
		c.offeredAt.Store(max(1, int64(c.server.Env.Now())))
	}
}

// unansweredOffer returns the time of the first offer since the client last sent anything.
func (c *Conn) unansweredOffer() (at lockcore.Instant, ok bool) {
	at = lockcore.Instant(c.offeredAt.Load())
	return at, at != 0 && c.lastReadAt() <= at
}

// closeIfOfferIgnored closes a connection that has more waiters, but has been silent since an offer.
func (c *Conn) closeIfOfferIgnored(now lockcore.Instant) {
	at, unanswered := c.unansweredOffer()
	if unanswered && now.Since(at) >= offerSilence && !c.aborted.Load() && c.hasWaiters() {
		c.fence(now)
		c.fatalReply(errOfferIgnored)
		c.drain()
	}
}
