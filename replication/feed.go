package replication

import (
	"math"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/peer"
	"github.com/caddylock/caddylock/replication/role"
)

// standby is a peer that gets a copy from this node: for good, because this node is
// active, or once, because it is about to become active itself.
type standby struct {
	generation, reign uint64
	// fetches: it gets what there is now, up to position, and no more.
	fetches  bool
	position oplog.Position
	// reader is where it stands in the log. unlogged: the log is of another
	// generation than the copy, so that the shards are all there is to send.
	reader   oplog.Reader
	unlogged bool
	// shard is the next one to be sent whole; parts are those of the last one that
	// have not been sent.
	shard int
	parts parts
	ended bool
	// prompt: replies wait for it, so it acknowledges every frame at once, and is
	// sent one frame of entries in each round. flying is the last entry of that; 0
	// before it is sent.
	prompt bool
	flying uint64

	// acked and synced belong to control: how far it has got, and whether it has
	// everything. ackedAt is when it last got further, or had nothing to get.
	acked   uint64
	ackedAt lockcore.Instant
	synced  bool
	lag     lag
}

// admit begins to send a copy to a peer that asks for one, if this is the node to
// ask. If not, a heartbeat says so.
func (n *Node) admit(l *link, f oplog.JoinFrame) {
	c := &n.control
	n.endLatecomer(l)
	s := &standby{generation: f.Generation, fetches: f.Fetch, ackedAt: n.now()}
	switch {
	case f.Fetch && !c.reigns:
		s.position = c.copy.position
		s.generation, s.reign = s.position.Generation, s.position.LogID
		s.reader.Index = s.position.Index
		s.unlogged = !n.log.Has(s.generation, s.reader.Index)
	case !f.Fetch && c.reigns && f.Generation == c.machine.Generation():
		s.reign = c.reign
		s.reader.Index = n.log.Last()
		n.reportConflicts(l)
		n.merged(l.addr) // what it granted came before
	default:
		n.step(role.CopyAdvanced{})
		return
	}
	s.lag = lag{whole: s.ackedAt, mark: s.reader.Index, marked: s.ackedAt}
	s.reader.Generation = s.generation
	after, resumes := n.resume(s, f.Position)
	if resumes {
		s.reader.Index, s.shard = after, numShards
	}
	s.prompt = n.options.Load().Sync && !s.fetches
	begin := oplog.BeginFrame{
		ID: f.ID, Generation: s.generation, Index: s.reader.Index, LogID: s.reign, Resume: resumes, AckEachFrame: s.prompt,
	}
	n.dropStandby(l)
	l.queue(oplog.AppendBegin(nil, begin))
	l.mu.Lock()
	l.standby = s
	l.mu.Unlock()
	n.listStandbys()
	l.wire.Wake()
}

// resume returns after which entry a copy can go on that has got to the position, if
// it needs nothing else.
func (n *Node) resume(s *standby, p oplog.Position) (after uint64, ok bool) {
	switch {
	case p.LogID == 0 || p.SyncingGeneration != 0 || s.position.SyncingGeneration != 0:
		return 0, false
	case p.LogID == s.reign && p.Index <= s.reader.Index:
		after = p.Index
	case s.fetches || p != n.control.base:
		return 0, false
	}
	return after, n.log.Has(s.generation, after)
}

// dropStandby ends the copying to a peer. It is called with control.mu held.
func (n *Node) dropStandby(l *link) {
	l.mu.Lock()
	was := l.standby
	l.standby = nil
	l.mu.Unlock()
	if was == nil {
		return
	}
	n.releases.share(n.tokens.last())
	n.listStandbys()
	if was.synced {
		n.step(role.SyncChanged{Peer: l.addr})
	}
}

// dropStandbys ends the copying to all peers; the machine knows.
func (n *Node) dropStandbys() {
	for _, l := range n.control.links {
		l.mu.Lock()
		l.standby = nil
		l.mu.Unlock()
	}
	n.listStandbys()
}

// listStandbys works out anew whom a decision has to be told, and what replies have
// to wait for.
func (n *Node) listStandbys() {
	c := &n.control
	var wake []*link
	room := int64(0)
	for _, addr := range c.cluster.Peers {
		if l := c.links[addr]; l != nil && l.standby != nil {
			wake = append(wake, l)
			if l.memory > 0 && (room == 0 || l.memory < room) {
				room = l.memory
			}
		}
	}
	n.memory.standbys.Store(room)
	n.standbys.Store(&wake)
	n.releaseReplies()
}

// releaseReplies lets the replies go that wait for no standby any more.
func (n *Node) releaseReplies() {
	acked := uint64(math.MaxUint64)
	if n.options.Load().Sync {
		for _, l := range *n.standbys.Load() {
			if l.standby.synced {
				acked = min(acked, n.hold.earlier+l.standby.acked)
			}
		}
	}
	n.hold.release(acked)
	n.endRound()
}

// acknowledged notes how far a standby has got.
func (n *Node) acknowledged(l *link, f oplog.AckFrame) {
	s := l.standby
	if s == nil || s.fetches || f.Generation != s.generation || !n.control.reigns {
		return
	}
	last := n.log.Last()
	if f.Index > s.acked || f.Index == last {
		s.ackedAt = n.now()
	}
	s.acked = max(s.acked, f.Index)
	if f.Complete {
		s.lag.measure(s.ackedAt, s.acked, last)
	}
	if f.Complete && !s.synced {
		s.synced = true
		n.isBack(l.addr)
		n.step(role.SyncChanged{Peer: l.addr, InSync: true})
	}
	n.releaseReplies()
}

// lookAfterStandbys cuts those that heartbeat but take nothing in: they must not
// hold up the others for ever.
func (n *Node) lookAfterStandbys() {
	last := n.log.Last()
	timeout := n.options.Load().FailureTimeout
	for _, addr := range n.control.cluster.Peers {
		l := n.control.links[addr]
		if l == nil || l.standby == nil || l.standby.fetches {
			continue
		}
		switch s := l.standby; {
		case s.acked == last || !s.synced:
			s.ackedAt = n.now()
			if s.synced {
				s.lag.measure(s.ackedAt, s.acked, last)
			}
		case s.ackedAt.Add(timeout) <= n.now():
			n.dropStandby(l)
			l.wire.Close(errStalled)
		}
	}
}

// feed appends what a standby gets next, about most bytes. It is called with l.mu
// held.
func (n *Node) feed(l *link, buf []byte, most int) []byte {
	for end := len(buf) + most; len(buf) < end; {
		before := len(buf)
		if buf = n.feedFrame(l, buf, end-before); len(buf) == before {
			break
		}
	}
	return buf
}

// feedFrame appends the next frame; nothing if there is none.
func (n *Node) feedFrame(l *link, buf []byte, most int) []byte {
	s := l.standby
	if s.flying != 0 || s.ended {
		return buf
	}
	start := len(buf)
	if !s.unlogged {
		var ok bool
		if buf, ok = n.feedEntries(s, buf, most); !ok {
			l.wire.Close(errBehind)
		}
		if !ok || len(buf) > start {
			return buf
		}
	}
	if s.parts.empty() && s.shard < numShards {
		n.snapshot(s)
		s.shard++
	}
	if !s.parts.empty() {
		return s.parts.send(buf)
	}
	if s.fetches {
		s.ended = true
		buf = peer.EndFrame(oplog.AppendEnd(peer.BeginFrame(buf), oplog.EndFrame{Position: s.position}), start)
	}
	return buf
}

// feedEntries appends what was decided since. ok is false if that is not kept any
// more.
func (n *Node) feedEntries(s *standby, buf []byte, most int) (out []byte, ok bool) {
	start := len(buf)
	body := oplog.AppendEntriesHead(peer.BeginFrame(buf), s.generation, s.reader.Index+1)
	body, count, ok := n.log.Read(&s.reader, body, most)
	if count == 0 {
		return body[:start], ok
	}
	if s.prompt && s.shard == numShards && s.parts.empty() {
		s.flying = s.reader.Index
		n.pacing.flies.Store(true)
	}
	return peer.EndFrame(body, start), ok
}
