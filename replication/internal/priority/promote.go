package priority

import (
	"cmp"
	"hash/fnv"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/service"
)

// tableState says whose locks the shards hold. Whether they may decide is in [service.State].
type tableState uint8

const (
	// copied tables follow another node, or hold what this node had before.
	copied tableState = iota
	// activating tables wait until the first generation after the start is stored.
	activating
	// promoted tables are this node's own.
	promoted
)

// isActive reports whether this node has the active role, even if it is frozen.
func (c *Controller) isActive() bool { return c.tables != copied }

// activeAddr returns the address of the active node, or "" if none is known.
func (c *Controller) activeAddr() string {
	if c.isActive() {
		return c.config.Advertise
	}
	return c.machine.Following()
}

func (c *Controller) setService(status service.Status) {
	c.State.Set(status)
	c.Env.Go(c.Clients.RetryBuffered)
}

// promote makes this node active. planned is set for a handoff.
func (c *Controller) promote(generation uint64, planned bool) {
	c.Receiver.Cancel()
	c.Sender.DropAll()
	c.tables, c.owesGrants = activating, false

	base := c.Receiver.Position()
	if !planned {
		c.judge(func(v *copies.View) { v.Promote(base) })
		c.awaitSavedGrants()
	}
	if !planned && base.LogID != 0 && c.hasPeers() {
		c.Reconciler.NoteFailover()
	}
	c.Reconciler.NoteTakeover(c.lineage.At(base).Last())
	c.beginGeneration(generation, base)
	if planned {
		c.awaitStandby()
	}

	if c.startup.joined {
		c.takeOver(planned)
	} else {
		c.activateAfterStart(generation)
	}
	c.followed = copies.Source{}
}

// takeOver opens the tables of a node whose stored bound covers the generation that it has followed.
func (c *Controller) takeOver(planned bool) {
	c.openTables(!planned)
	c.logServing()
	c.Store.RequestBound()
}

// beginGeneration starts new tokens and a new log. No shard may decide meanwhile.
func (c *Controller) beginGeneration(generation uint64, base oplog.Position) {
	tokens, name := &c.Shards.Tokens, hashName(c.config.Advertise)
	c.Clients.ExpectOldTokens()
	tokens.Start(generation, c.machine.Place(), c.Env.Wall(), name)
	if c.hasPeers() {
		c.Reconciler.KeepTombstones()
	} else {
		name = hashName(c.Env.Wall().UTC().String()) // Single nodes that start together have the same tokens.
	}
	// The log ID includes the name, because differing peers lists can give two nodes one place.
	c.Sender.StartLog(generation, tokens.Last()^name, base, c.hasPeers())
	c.own.partedAt, c.own.reached = 0, 0
	c.continueLineage(base)
}

// continueLineage adds the new log to the lineage of the copy at base.
func (c *Controller) continueLineage(base oplog.Position) {
	seen := c.Receiver.Overtaken.Narrow(copies.Seen{Token: c.Shards.Tokens.GreatestSeen(), Skipped: c.Shards.Tokens.Skipped()})
	log := c.Sender.Position()
	start := c.Shards.Tokens.Last() - lockcore.Token(log.Generation, 0, 0)
	c.lineage = c.view().Continue(base, seen, copies.Ancestor{Generation: log.Generation, LogID: log.LogID, Start: start, Single: !c.hasPeers()})
	c.Store.SetLineage(c.lineage)
}

// hashName returns 0 for a node without an address.
func hashName(addr string) uint64 {
	if addr == "" {
		return 0
	}
	hash := fnv.New64a()
	_, _ = hash.Write([]byte(addr))
	return hash.Sum64()
}

// openTables lets the copied tables decide for the first time.
func (c *Controller) openTables(afterOutage bool) {
	c.State.Set(service.Status{Mode: service.Frozen}) // Requests wait while large tables are prepared.
	c.tables = promoted
	if tookOverLog := c.Sender.Base().LogID != 0; afterOutage && tookOverLog && !c.Env.Options().Sync {
		c.Shards.PromoteIncomplete()
	} else {
		c.Shards.Promote()
	}

	if afterOutage {
		c.Shards.ProlongLeases()
		c.checkAlone()
	}
	c.checkAway()
	c.mergeOwnCopy()
	c.Store.Journal.Begin()

	c.resume(false)
	c.announceActive()
}

// resume lets the tables decide. After an outage, holders first get time to renew their leases.
func (c *Controller) resume(afterOutage bool) {
	c.extendClockLease(c.observe())
	if c.withholds() {
		c.setService(service.Status{Mode: service.Buffering})
		return
	}
	if afterOutage {
		c.Shards.ProlongLeases()
	}
	c.setService(service.Status{Mode: service.Deciding})
	c.Shards.Resume()
}

// freeze stops all decisions, including expiries, and waits for those under way.
func (c *Controller) freeze() {
	c.Reconciler.InDoubt = false // A peer that joins can cause a handoff.
	c.setService(service.Status{Mode: service.Frozen})
	c.Shards.Suspend()
}

// thaw ends a freeze. Tables that still wait for the storage are opened by activateAfterStart.
func (c *Controller) thaw(paused bool) {
	c.checkCutOff() // The loss of a standby can end a freeze, and the first expiry must already know of it.
	if paused {
		c.Clients.ExpectReconnects()
	}
	if c.tables == promoted {
		c.resume(paused)
		if c.owesNotice {
			c.announceActive()
		}
	} else if c.startup.stored {
		c.openTables(true)
	}
}

// bumpGeneration keeps this node active in a new generation. It freezes the shards briefly, so that
// every grant belongs to exactly one generation.
func (c *Controller) bumpGeneration(generation uint64) {
	c.freeze()
	hadStandby := c.Sender.CountInSync() > 0
	c.beginGeneration(generation, c.Sender.EndLog())
	if hadStandby {
		c.awaitStandby()
	}

	c.Store.RequestBound()
	c.thaw(false)
	c.announceActive()
}

// demote turns the tables into read-only copies. The caller sets the next service mode.
func (c *Controller) demote(wasRival bool) {
	c.State.Set(service.Status{Mode: service.Frozen})
	c.Shards.Suspend()
	diskIsLate := c.fitness.Stalled || c.Store.Lag().Overdue || c.Store.Journal.BeginsSlowly(c.Shards.Tokens.Generation())
	if wasRival || diskIsLate {
		// A rival lacks the decisions of the waiting replies. The successor of a handoff has them, but a
		// grant that waits for a slow or hanging disk could leave after its lease has ended there.
		c.Clients.DropDelayed()
	}
	c.keepOwnCopy(wasRival)
	c.standbyDue = 0
	clear(c.lostStandbys)
	c.State.SetCutOffAt(0)
	for _, l := range c.links {
		l.peer.Compared = false
		l.merge.Reset()
	}
	c.Receiver.Reset(c.Sender.EndLog())
	c.tables, c.owesGrants = copied, wasRival
	c.DemoteTables()
}

// announceActive tells the clients that this node decides, if it does. Without peers it does so only after it
// has rejoined or left a quorum, because that has detached their waiters.
func (c *Controller) announceActive() {
	decides := c.State.Mode() == service.Deciding
	c.owesNotice = !decides
	if decides && (c.hasPeers() || c.rejoinedAs != "") {
		c.Clients.AnnounceActive(cmp.Or(c.config.Advertise, c.rejoinedAs), c.Shards.Tokens.Generation())
		c.rejoinedAs = ""
	}
}
