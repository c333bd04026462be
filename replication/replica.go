package replication

import (
	"fmt"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/role"
)

// replica is the node's copy of what the active node holds, while it is not active
// itself. A shard that has not been received keeps its former content.
type replica struct {
	// position is how far the copy has got.
	position oplog.Position

	// from is the peer that the copy is taken from; fetches: once, and not for
	// good. begun: the peer has begun to send.
	from    string
	fetches bool
	begun   bool
	// join is the number under which it was asked for. resumed: the peer sends only
	// what was decided since.
	join    uint64
	resumed bool
	// generation and reign are those the peer sends of, number that of the last
	// entry.
	generation, reign, number uint64
	// have says which shards are taken over, at which number of the log.
	have     [numShards]bool
	at       [numShards]uint64
	received int
	// taken are the shards whose content is another node's since this one was active: what
	// it granted itself in them has arrived there, and may have been released since.
	taken [numShards]bool
	// need is the number up to which entries must have come for all shards to be of
	// one moment.
	need uint64
	// parts are those of the shard that is being received, or of grants.
	parts []byte
	// prompt: the peer's replies wait for acknowledgements.
	prompt  bool
	acked   oplog.AckFrame
	ackedAt lockcore.Instant
	lag     lag
	owners  oplog.Owners
	// room is how many bytes the peer was told that there are for the copy; 0 for no bound.
	room int64
	// refused: the copy took more memory than there is. Until again, none is asked for.
	refused bool
	again   lockcore.Instant
}

// complete reports whether every shard is taken over and of one moment.
func (r *replica) complete() bool {
	return r.begun && !r.fetches && r.received == numShards && r.number >= r.need
}

// join asks a peer for what this node's copy lacks.
func (n *Node) join(addr string, generation uint64, fetches bool) {
	c := &n.control
	l := c.links[addr]
	c.copy.from, c.copy.fetches, c.copy.begun = "", false, false
	if l == nil {
		if fetches {
			n.fetched(addr, false)
		}
		return
	}
	switch {
	case fetches:
	case c.unmerged:
		n.sendGrants(l)
		n.sendReleases(l)
	case c.unvoided && !n.tellStored(l):
		return // The next heartbeat has the node join.
	}
	if !fetches && c.copy.refused && n.now() < c.copy.again {
		return
	}
	c.copy.refused = false
	if c.copy.room = n.memory.forCopy(); c.copy.room > 0 {
		n.tellMemory(l)
	}
	c.joins++
	c.copy.from, c.copy.fetches, c.copy.join = addr, fetches, c.joins
	l.queue(oplog.AppendJoin(nil, oplog.JoinFrame{
		ID: c.joins, Generation: generation, Position: c.copy.position, Fetch: fetches,
	}))
}

// fetched tells the machine what became of a fetch.
func (n *Node) fetched(from string, ok bool) {
	n.step(role.FetchEnded{Peer: from, OK: ok})
}

// receiveCopy takes in a frame of the copy that this node has asked for. What comes
// of another one, or of another generation, is passed over.
func (n *Node) receiveCopy(l *link, kind oplog.Kind, body []byte) error {
	r := &n.control.copy
	if n.control.reigns || l.addr != r.from {
		return nil
	}
	switch kind {
	case oplog.Begin:
		f, err := oplog.ReadBegin(body)
		if err != nil {
			return err
		}
		n.beginCopy(f)
	case oplog.Entries:
		f, err := oplog.ReadEntries(body)
		if err != nil || !r.begun || f.Generation != r.generation {
			return err
		}
		if err := n.receiveEntries(f); err != nil {
			return err
		}
	case oplog.Snapshot:
		f, err := oplog.ReadSnapshot(body, numShards)
		if err != nil || !r.begun || f.Generation != r.generation {
			return err
		}
		if err := n.receiveShard(f); err != nil {
			return err
		}
	case oplog.End:
		f, err := oplog.ReadEnd(body)
		if err != nil || !r.begun || !r.fetches {
			return err
		}
		n.endFetch(f)
		return nil
	}
	if !n.memory.copyFits() {
		n.refuseCopy(l)
		return nil
	}
	n.progress(l)
	return nil
}

// beginCopy is for the first frame of a copy.
func (n *Node) beginCopy(f oplog.BeginFrame) {
	r := &n.control.copy
	if f.ID != r.join {
		return // The node has asked again since.
	}
	r.begun, r.resumed, r.prompt, r.parts = true, f.Resume, f.AckEachFrame, nil
	r.generation, r.reign, r.number, r.need = f.Generation, f.LogID, f.Index, f.Index
	r.acked = oplog.AckFrame{}
	r.lag = lag{whole: n.now(), mark: f.Index, marked: n.now()}
	if !f.Resume || f.LogID != r.position.LogID {
		n.log.Reset(f.Generation, f.Index)
	}
	if f.Resume {
		r.received = numShards
		for i := range r.have {
			r.have[i], r.at[i] = true, f.Index
		}
		return
	}
	r.received = 0
	clear(r.have[:])
	r.position.SyncingGeneration, r.position.SyncedShards = f.Generation, 0
}

// receiveEntries applies a run of entries, in order and without gaps.
func (n *Node) receiveEntries(f oplog.EntriesFrame) error {
	r := &n.control.copy
	if f.First != r.number+1 {
		return fmt.Errorf("%w: entry %d came after %d", errGap, f.First, r.number)
	}
	now := n.now()
	for raw := f.Raw; len(raw) > 0; {
		var e oplog.Entry
		rest, err := oplog.ReadEntry(raw, &e, &r.owners)
		if err != nil {
			return err
		}
		r.number++
		n.log.AppendRaw(raw[:len(raw)-len(rest)])
		if err := n.applyEntry(now, &e); err != nil {
			return err
		}
		raw = rest
	}
	return nil
}

func (n *Node) applyEntry(now lockcore.Instant, e *oplog.Entry) error {
	r := &n.control.copy
	i := shardIndex(e.Key)
	if !r.have[i] || r.number <= r.at[i] {
		return nil
	}
	n.sawToken(e.Token)
	s := &n.shards[i]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.latest = max(s.latest, now)
	return e.Apply(s.latest, s.table)
}

// sawToken keeps the greatest generation of all tokens.
func (n *Node) sawToken(token uint64) {
	n.releases.know(token)
	if generation := lockcore.TokenGeneration(token); generation > n.seen.Load() {
		n.seen.Store(generation)
	}
}

// receiveShard collects the parts of a shard and replaces the former content once
// all are there.
func (n *Node) receiveShard(f oplog.SnapshotFrame) error {
	r := &n.control.copy
	if f.First {
		r.parts = r.parts[:0]
	}
	r.parts = append(r.parts, f.Records...)
	if !f.Last {
		return nil
	}
	if err := n.replaceShard(f.Shard, r.parts); err != nil {
		return err
	}
	r.taken[f.Shard] = true
	if !r.have[f.Shard] {
		r.have[f.Shard] = true
		r.received++
	}
	if r.received == numShards {
		r.parts = nil
	}
	r.at[f.Shard] = f.Index
	r.need = max(r.need, f.Index)
	r.position.SyncedShards = r.received
	return nil
}

func (n *Node) replaceShard(i int, records []byte) error {
	s := &n.shards[i]
	s.mu.Lock()
	defer s.mu.Unlock()
	now := max(s.latest, n.now())
	s.latest = now
	s.table.Clear()
	return oplog.ReadRecords(records, &n.control.copy.owners, func(h *lockcore.Held) error {
		n.sawToken(h.Token)
		return s.table.RestoreHeld(now, h)
	}, func(w *lockcore.Waiting) error {
		return s.table.FollowQueue(now, w)
	})
}

// progress tells the machine and the active node how far the copy has got, after a
// frame of the link.
func (n *Node) progress(l *link) {
	c := &n.control
	r := &c.copy
	position := oplog.Position{Generation: r.generation, Index: r.number, LogID: r.reign}
	if !r.complete() {
		if r.begun && r.resumed {
			// A fetch may break off anywhere.
			r.position = position
		}
		n.acknowledge(false, l)
		return
	}
	fresh := r.position.SyncingGeneration != 0 || r.position.LogID != r.reign
	r.position = position
	if fresh && c.unvoided {
		n.endStored()
	}
	if fresh && c.unmerged {
		c.unmerged = false
		c.tellChanged()
	}
	if fresh || c.machine.Offered() {
		n.step(role.CopyAdvanced{})
	}
	n.acknowledge(fresh || r.acked == oplog.AckFrame{}, l)
}

// ackEvery is how often a copy is acknowledged at most, if nobody waits for it.
const ackEvery = 50 * time.Millisecond

// acknowledge tells the active node how far the copy has got: at once if its
// replies wait for that, else now and then. heard is the link whose frame is being taken
// in; nil for none.
func (n *Node) acknowledge(now bool, heard *link) {
	r := &n.control.copy
	l := n.control.links[r.from]
	if l == nil || n.control.reigns || !r.begun || r.fetches {
		return
	}
	ack := oplog.AckFrame{Generation: r.generation, Index: r.number, Complete: r.complete()}
	if ack == r.acked || !now && !r.prompt && r.ackedAt.Add(ackEvery) > n.now() {
		return
	}
	r.acked, r.ackedAt = ack, n.now()
	l.mu.Lock()
	l.ack, l.ackDue = ack, true
	l.mu.Unlock()
	if l == heard {
		l.wire.Answer()
	} else {
		l.wire.Wake()
	}
}

// endFetch is for the last frame of a copy that was taken once.
func (n *Node) endFetch(f oplog.EndFrame) {
	r := &n.control.copy
	from := r.from
	whole := r.received == numShards
	if whole {
		r.position = f.Position
		n.control.copied = true
	}
	r.from, r.fetches, r.begun = "", false, false
	n.fetched(from, whole)
}
