package priority

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/role"
)

// A node is in doubt if it is active on a copy with an open [store.Gap]. The gap narrows whenever a peer's
// copy is fetched or merged, and the doubt ends with it. Standbys take over both with the locks.

// describeCopy describes the locks in this node's tables.
func (c *Controller) describeCopy() store.Copy {
	gap := c.Store.Doubts.Gap()
	if !gap.IsOpen() {
		gap.Have = c.lineage.LastInCluster()
		if c.own.Saved != nil { // They are merged into the copy that this node has fetched.
			gap.Have = max(gap.Have, c.own.Lineage.LastInCluster())
		}
	}
	return store.Copy{Lineage: c.lineage, Gap: gap, Merges: !c.startup.joined || c.own.isPending() || c.owesGrants || c.isActive()}
}

// unsentCopy returns the description for a heartbeat, or nil if the peer has it.
func (c *Controller) unsentCopy(l *link) *store.Copy {
	described := c.describeCopy()
	if c.ActOld || reflect.DeepEqual(&described, l.sentCopy) {
		return nil
	}
	l.sentCopy = &described
	return l.sentCopy
}

// heardCopy takes what a heartbeat says about the peer's locks, before the role machine gets it.
func (c *Controller) heardCopy(l *link, msg *engine.ControlMessage) {
	l.doubt, l.secured = msg.Doubt, msg.Secured
	if msg.Copy != nil {
		l.copy, l.describesCopy = *msg.Copy, true
	}
	if !l.describesCopy {
		l.copy = c.guessCopy(msg)
	}
}

// guessCopy describes the copy of a peer whose release does not.
func (c *Controller) guessCopy(msg *engine.ControlMessage) store.Copy {
	h := msg.Heartbeat
	fromFiles := h.Position.LogID == 0
	guess := store.Copy{
		Lineage: store.Lineage{}.At(h.Position), Gap: store.Gap{Have: h.Position.Generation},
		Merges: h.Role == role.Active || fromFiles && (h.Position.Generation == 0 || c.Reconciler.HasHistory()),
	}

	switch {
	case msg.Doubt != nil:
		guess.Gap = store.Gap{Missing: max(1, h.Position.Generation, msg.StartGeneration)}
	case h.Position.Generation == 0:
		guess.Gap.Missing = msg.StartGeneration
	}
	if fromFiles && msg.StartGeneration != 0 {
		guess.Gap.Peers = h.Peers
	}
	return guess
}

// unheard returns the gap with only the listed peers whose links heard does not select.
func (c *Controller) unheard(gap store.Gap, heard func(*link) bool) store.Gap {
	others := c.otherPeers()
	return gap.Without(func(addr string) bool {
		return !slices.Contains(others, addr) || c.links[addr] != nil && heard(c.links[addr])
	})
}

// takeIn narrows the gap by the copies of peers, whose locks this node has or is about to merge. A peer's
// doubt becomes this node's if its loss remains.
func (c *Controller) takeIn(links ...*link) {
	own, doubts := c.describeCopy(), c.Store.Doubts
	for _, l := range links {
		l.compared = true
		if !doubts.WasAccepted(l.doubt) {
			own.Gap = own.GapWith(l.copy)
		}
	}

	var report *store.Doubt
	for _, l := range links {
		remains := l.copy.Gap.Lost || own.Gap.Lost && l.copy.Gap.Reached.Generation != 0 ||
			own.Gap.Missing != 0 && l.copy.Gap.Missing == own.Gap.Missing
		if l.doubt != nil && remains && !report.Waits() && !doubts.WasAccepted(l.doubt) {
			report = l.doubt
		}
	}

	gap := c.unheard(own.Gap, func(l *link) bool { return l.compared })
	if slices.ContainsFunc(links, (*link).remembers) {
		c.startup.needsWitness = false
	}
	if c.startup.needsWitness && len(links) > 0 && len(gap.Peers) == 0 {
		c.startup.needsWitness = false
		gap.Lost = true
		report = doubts.New("a standby may have taken over from this node, and has lost its data")
	}
	doubts.SetGap(gap, report)
}

// remembers reports whether the peer has ever had or followed any locks.
func (l *link) remembers() bool {
	return !l.describesCopy || l.copy.Lineage.Last().Generation != 0 || l.copy.Gap.IsOpen()
}

// judgeCopy raises a doubt for a node that is about to decide on the copy at base, unless that is known to
// be the latest.
func (c *Controller) judgeCopy(base oplog.Position) {
	doubts := c.Store.Doubts
	var diverged []string
	if !c.startup.joined || doubts.Gap().IsOpen() {
		var contained []*link
		for _, l := range c.sortedLinks() {
			switch {
			case !l.gotHeartbeat, base.Before(c.savedPositionOf(l)):
			case l.describesCopy && l.copy.Merges && l.copy.Lineage.DivergesFrom(c.lineage):
				diverged = append(diverged, l.Addr()) // Its locks arrive only with its join.
			default:
				contained = append(contained, l)
			}
		}
		c.takeIn(contained...)
	}

	gap, cause := c.describeCopy().Gap, "this node became active without knowing that it has the latest locks"
	gap = gap.With(diverged...)
	if source := c.unfinishedSource(base); source.addr != "" {
		cause = "this node took over before it had a complete copy of the locks"
		gap = gap.With(source.addr)
		gap.Missing = max(gap.Missing, source.generation)
		gap.Have = min(gap.Have, gap.Missing-1)
	}
	doubts.SetGap(gap, doubts.New(cause))
}

// savedPositionOf returns the last position at which a peer's copy was complete.
func (c *Controller) savedPositionOf(l *link) oplog.Position {
	p := c.machine.PeerInfo(l.Addr()).Position
	return oplog.Position{Generation: p.Generation, Index: p.Index}
}

// unfinishedSource returns the node whose later locks this one should have, but has not received in full.
// It returns the zero value if there is none.
func (c *Controller) unfinishedSource(base oplog.Position) source {
	if base.LogID != 0 && base.SyncingGeneration == 0 {
		return source{} // A failover goes on from any running copy.
	}
	if c.followed.generation > base.Generation || c.followed.addr != "" && base.SyncedShards > 0 {
		return c.followed
	}

	for _, l := range c.sortedLinks() {
		if theirs := c.savedPositionOf(l); l.gotHeartbeat && base.Generation < theirs.Generation {
			return source{l.Addr(), theirs.Generation}
		}
	}
	return source{}
}

// compareJoiner is called at the active node once a joining peer has sent all its locks.
func (c *Controller) compareJoiner(l *link) {
	l.compared = true
	before := c.Store.Doubts.Gap()
	bypassed := c.lineage.Bypasses(l.copy.Gap.Missing) && !c.Store.Doubts.AcceptedSince(l.copy.Gap.Missing)
	if l.copy.Merges && (before.IsOpen() || bypassed || l.copy.Gap.Lost || !c.lineage.Reaches(l.copy.Gap.Reached)) {
		c.waiveWait(l)
		c.takeIn(l)
	}
	if doubts := c.Store.Doubts; bypassed {
		doubts.SetGap(doubts.Gap(), doubts.New("the cluster went on without the locks that it had before"))
	}
	c.dropComparedPeers()

	if before.IsOpen() || c.Store.Doubts.Gap().IsOpen() {
		c.step(role.Changed{}) // The peer must know the result when its copy is complete.
	}
}

// waiveWait turns the wait of the active node or of a joining peer into a mere report, if the other one has
// served beside the lost locks. Their keys may have been granted already, and a wait would end every lease.
func (c *Controller) waiveWait(l *link) {
	doubts := c.Store.Doubts
	own, doubt := c.describeCopy(), doubts.Current()
	wasRival := l.describesCopy && c.machine.PeerInfo(l.Addr()).Position.LogID != 0

	switch {
	case l.doubt.Waits() && !doubt.Waits() && (own.ServesDespite(l.copy.Gap) || doubt.SameLoss(l.doubt)):
		l.doubt = l.doubt.WithoutWait()
	case doubt.Waits() && !l.doubt.Waits() && wasRival && l.copy.ServesDespite(own.Gap):
		doubts.Adopt(doubt.WithoutWait(), own.Gap)
	}
}

// dropComparedPeers removes the peers that have joined, or are no longer listed, from the active node's gap.
func (c *Controller) dropComparedPeers() {
	if c.isActive() && len(c.Store.Doubts.Gap().Peers) > 0 {
		c.takeIn()
	}
}

// reportUnmerged raises a doubt about a node's saved locks that could not be merged.
func (c *Controller) reportUnmerged(addr string) {
	c.Store.Doubts.ReportLoss("the cluster went on without the locks of " + addr + ", and could not merge them later")
}

// followDoubt takes over the doubt of the followed node with its copy. A wait applies even before that,
// because this node may have to take over. A rival's locks may end that wait instead.
func (c *Controller) followDoubt(l *link) {
	doubts := c.Store.Doubts
	if c.hasCopyOfActive() {
		doubts.Adopt(l.doubt, l.copy.Gap)
		return
	}

	waives := c.owesGrants && c.describeCopy().ServesDespite(l.copy.Gap)
	if l.doubt.Waits() && !doubts.WasAccepted(l.doubt) && !waives {
		gap := c.describeCopy().Gap
		gap.Missing = max(gap.Missing, l.copy.Gap.Missing, 1)
		doubts.SetGap(gap, l.doubt)
	}
}

func (c *Controller) hasCopyOfActive() bool {
	at := c.Receiver.Position()
	return at.SyncingGeneration == 0 && at.LogID != 0 && at.Generation == c.machine.Generation() && !c.owesGrants
}

// nameUnknown adds the peers that can end a doubt to its cause. doubt may be nil.
func (c *Controller) nameUnknown(doubt *store.Doubt) {
	if gap := c.Store.Doubts.Gap(); doubt != nil && !gap.Lost && len(gap.Peers) > 0 {
		doubt.Cause += "; not yet compared with " + strings.Join(gap.Peers, ", ")
	}
}

// Recover implements [engine.Engine]. It ends the wait of a starting node for its peers, and the doubt
// of a node whose locks are not a copy.
func (c *Controller) Recover(dryRun bool, by string) (engine.Recovery, error) {
	s := c.Status()
	wait := c.endWait(dryRun)

	switch {
	case s.Doubt == nil && wait != nil:
		stats := c.Shards.Stats()
		return engine.Recovery{Doubt: wait, Held: stats.Holders, Waiting: stats.Waiting}, nil
	case s.Doubt == nil:
		return engine.Recovery{}, fmt.Errorf("%w: this node has lost no locks, and does not run replication quorum", engine.ErrCannotRecover)
	case s.IsCopy && s.Active != "":
		return engine.Recovery{}, fmt.Errorf("%w: this node has the locks of %s; recover that node", engine.ErrCannotRecover, s.Active)
	default:
		return c.EndDoubt(s.Doubt, dryRun, by), nil
	}
}

// endWait lets a starting node go on without its absent peers. It describes the wait, or returns nil if
// there is none.
func (c *Controller) endWait(dryRun bool) *store.Doubt {
	c.Mu.Lock()
	defer c.Mu.Unlock()
	peers, left := c.awaitedPeers()
	if c.machine == nil || len(peers) == 0 {
		return nil
	}

	wait := c.Store.Doubts.New("the latest locks may be on a node that is absent: " + strings.Join(peers, ", "))
	wait.Wait = left
	if !dryRun {
		c.startup.waitUntil = 0
		c.step(role.Changed{})
	}
	return wait
}
