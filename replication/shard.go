package replication

import (
	"hash/crc32"
	"sync"

	"github.com/caddylock/caddylock/lockcore"
)

// numShards is how many tables a node has. Many more than cores, so that two
// connections rarely want the same one; every node has the same number, so that
// a shard means the same keys everywhere.
const numShards = 64

// shard is a table, the mutex around it, and the timer that wakes it.
type shard struct {
	node *Node

	mu    sync.Mutex
	table *lockcore.Table
	// serving: the shard decides. Before the start and once it is frozen it does
	// not.
	serving bool
	// latest is the latest instant the table was told. Instants are read outside
	// the mutex and may be told out of order; a table's time never goes back.
	latest lockcore.Instant
	timer  Timer
	// armed is when the timer fires.
	armed lockcore.Instant
	// departed are connections that ended while the shard did not decide, and that
	// acquires waited on.
	departed []*Conn
	// unreviewed are connections that had waiters when the access rules changed while the shard
	// did not decide. Each has a copy of its permission, because the shard cannot take Conn.busy.
	unreviewed map[*Conn]*permission

	tally Tally
	// forces: what is being handed out is an operator's release, for forcedBy.
	forces   bool
	forcedBy Requester
	// decided is what latecomers have to know of, and merging the token of the lock that is being
	// taken up from another node.
	decided map[fingerprint]struct{}
	merging uint64
	// event is the one being announced: most are wanted by nobody, and cost no memory.
	event Event
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// shardOf finds the shard of a key, the same one on every node.
func (n *Node) shardOf(key []byte) *shard { return &n.shards[shardIndex(key)] }

func shardIndex(key []byte) int { return int(crc32.Checksum(key, castagnoli) % numShards) }

// lock enters the shard. ok is false if it does not decide; the mutex is held
// all the same. The instant returned is now, or the latest one told.
func (s *shard) lock(now lockcore.Instant) (at lockcore.Instant, ok bool) {
	s.mu.Lock()
	s.latest = max(s.latest, now)
	if s.serving && int64(now) > s.node.trustedUntil.Load() {
		s.node.doubt()
		return s.latest, false
	}
	if s.serving && len(s.departed) > 0 {
		s.dismissDeparted()
	}
	if s.serving && s.unreviewed != nil {
		s.reviewPostponed()
	}
	return s.latest, s.serving
}

// dismissDeparted takes out who left while the shard did not decide, before anything
// is decided that would be for them. Their grace begins now.
func (s *shard) dismissDeparted() {
	for _, conn := range s.departed {
		for s.table.Waits(conn) {
			s.handOut(s.table.Departed(s.latest, conn), nil)
		}
	}
	s.departed = nil
	s.arm()
}

// unlock hands out what was decided, sees to it that the shard wakes in time,
// and leaves it. own is the connection whose handler called: it writes its own
// replies, the others are woken.
func (s *shard) unlock(effects []lockcore.Effect, own *Conn) {
	expired := s.handOut(effects, own)
	s.arm()
	s.mu.Unlock()
	for _, e := range expired {
		s.node.logExpiry(e)
	}
}

// handOut records what was decided and answers it. It returns what the log is to say.
func (s *shard) handOut(effects []lockcore.Effect, own *Conn) (expired []expiry) {
	s.remember(effects)
	if s.node.trail.on.Load() {
		s.audit(effects)
	}
	var decided uint64
	if s.node.records.Load() {
		decided = s.record(effects, own)
	}
	for i := range effects {
		e := &effects[i]
		if s.node.world.Decided != nil {
			s.node.world.Decided(e)
		}
		if s.node.releases.concerns(e) {
			s.node.releases.add(e.Token, e.Key)
		}
		s.tally.count(e, s.forces)
		s.announce(e)
		if e.Conn != nil {
			conn := e.Conn.(*Conn)
			conn.deliver(e, own, decided)
			if e.Refusal == lockcore.OwnKeys && conn != own {
				conn.noteRefusedTurn(e.Key)
			}
		}
		if e.Kind == lockcore.Expired && e.Waiters > 0 {
			expired = append(expired, expiryOf(e))
		}
	}
	return expired
}

// record adds what was decided to the log, and returns the entry that standbys must
// have before anybody is answered who waits for them. A handler has them told once its
// batch is done.
func (s *shard) record(effects []lockcore.Effect, own *Conn) (decided uint64) {
	decided, added := s.node.log.Record(effects)
	switch {
	case !added:
	case own != nil:
		own.turn.recorded = true
	default:
		s.node.tellStandbys(Link.Wake)
	}
	return s.node.hold.earlier + decided
}

// arm sets the timer if something is due before it would fire. A timer set too
// early only looks and sets itself again, so the usual release costs nothing.
func (s *shard) arm() {
	due := s.table.Due()
	if due >= s.armed {
		return
	}
	s.armed = due
	wait := due.Until(s.node.now())
	if s.timer == nil {
		s.timer = s.node.world.AfterFunc(wait, s.wake)
	} else {
		s.timer.Reset(wait)
	}
}

// wake is the timer's: it lets happen what is due.
func (s *shard) wake() {
	now, ok := s.lock(s.node.now())
	s.armed = lockcore.Never
	if !ok {
		// A shard that decides again arms its timer anew.
		s.mu.Unlock()
		return
	}
	s.unlock(s.table.Tick(now), nil)
}

// resumeShards has the shards that decide do what came due while the node did not trust
// its clocks. There was no pause perhaps, and so nothing else that would.
func (n *Node) resumeShards() {
	for i := range n.shards {
		s := &n.shards[i]
		s.mu.Lock()
		if s.serving {
			s.arm()
		}
		s.mu.Unlock()
	}
}

// resume lets the shard decide. It is called with the mutex held.
func (s *shard) resume() {
	s.serving = true
	s.arm()
}

// freeze stops the shard from deciding anything more: no grant, no release, no
// lease, wait or grace ends. It returns with the mutex held.
func (s *shard) freeze() lockcore.Instant {
	s.mu.Lock()
	s.serving = false
	s.armed = lockcore.Never
	if s.timer != nil {
		s.timer.Stop()
	}
	s.latest = max(s.latest, s.node.now())
	return s.latest
}
