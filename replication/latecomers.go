package replication

import (
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
)

// latecomers are nodes that return after the whole cluster was stopped, and another node became
// active without them. The last one to stop has stored the locks. They are merged when it
// returns: a key is held again, unless it was granted since, or its holder has given up.
//
// For that the active node remembers what it has decided since the start, until all nodes are
// back. In a handoff its successor learns that. A node that took over from one that was lost, or
// beside which another one was active, does not know it, and takes up nothing.
type latecomers struct {
	// remembers reports whether decisions are remembered. count is how many are.
	remembers atomic.Bool
	count     atomic.Int64

	// Guarded by control.mu:

	// first is the generation that this node began with. What was stored in one below oldest is
	// not the last word: other nodes have decided since.
	first, oldest uint64
	// began is since when the decisions are remembered.
	began lockcore.Instant
	// back are the nodes that have had all locks since.
	back map[string]bool
	// inherited is what the active node remembered when it last offered to hand off.
	inherited []decisionsMessage
}

// maxRemembered is how many decisions are remembered. Past that, nothing is merged.
const maxRemembered = 1 << 18

// latecomerMessage is what nodes tell each other for the sake of latecomers. A node of a release
// before this one reads nothing in it.
type latecomerMessage struct {
	// Knew goes with a heartbeat: the last generation that the sender knew of before its start.
	Knew uint64 `json:"Knew,omitempty"`
	// TakesUp goes with a heartbeat: the sender is active, and takes up what others stored, if it
	// is the last word.
	TakesUp bool `json:"TakesUp,omitempty"`
	// Stored says that the grants behind it are locks that the sender had stored at its stop, in
	// this generation.
	Stored uint64 `json:"Stored,omitempty"`
	// Stopped goes with Stored: how long ago that was.
	Stopped time.Duration `json:"Stopped,omitempty"`
	// Decisions are for the successor in a handoff.
	Decisions *decisionsMessage `json:"Decisions,omitempty"`
}

// awaitLatecomers begins to remember decisions. It is called when a node becomes active that has
// followed none since its start, and with control.mu held.
func (n *Node) awaitLatecomers(generation uint64) {
	if c := &n.control; c.clustered() {
		n.beginRemembering(generation, max(1, c.knew, c.base.Generation))
	}
}

func (n *Node) beginRemembering(first, oldest uint64) {
	late := &n.latecomers
	late.first, late.oldest, late.back = first, oldest, make(map[string]bool)
	late.began = n.now()
	for i := range n.shards {
		s := &n.shards[i]
		s.mu.Lock()
		s.decided = nil
		s.mu.Unlock()
	}
	late.count.Store(0)
	late.remembers.Store(true)
}

// forgetsLatecomers is called when another node turns out to have been active beside this one. Its
// clients have heard there that they hold nothing, and this node does not know which.
func (n *Node) forgetsLatecomers() { n.latecomers.remembers.Store(false) }

// isBack notes that a node has all locks. Once all have them, there are no latecomers.
func (n *Node) isBack(addr string) {
	late := &n.latecomers
	if !late.remembers.Load() {
		return
	}
	late.back[addr] = true
	cluster := &n.control.cluster
	if !slices.ContainsFunc(cluster.Peers, func(peer string) bool { return peer != cluster.Advertise && !late.back[peer] }) {
		late.remembers.Store(false)
	}
}

// tells returns what goes with a heartbeat.
func (n *Node) tells() latecomerMessage {
	return latecomerMessage{Knew: n.control.knew, TakesUp: n.control.reigns && n.latecomers.remembers.Load()}
}

// hearsOfStart takes in what came with a heartbeat.
func (n *Node) hearsOfStart(l *link, told latecomerMessage) {
	l.told, l.takesUp = true, told.TakesUp
	if late := &n.latecomers; told.Knew < late.first {
		late.oldest = max(late.oldest, told.Knew)
	}
}

// tellStored tells the active node what this one has stored at its last stop, before it is sent
// a copy. It reports whether it can: the active node has to say first whether it takes it up.
func (n *Node) tellStored(l *link) bool {
	c := &n.control
	c.untold = !l.takesUp
	if l.told && !c.untold {
		_, wall := n.world.Clock()
		l.queue(oplog.AppendControl(nil, latecomerMessage{
			Stored: c.copy.position.Generation, Stopped: max(0, wall.Sub(c.stoppedAt)),
		}))
		n.sendGrants(l)
	}
	return l.told
}

// joinAtLast asks the active node for a copy, now that it has said what it takes up.
func (n *Node) joinAtLast(l *link) {
	c := &n.control
	if c.unvoided && c.machine != nil && c.machine.Following() == l.addr && c.copy.from == "" {
		n.join(l.addr, c.machine.Generation(), false)
	}
}

// endStored makes the stored state void: the active node has what it takes up of it.
func (n *Node) endStored() {
	c := &n.control
	c.unvoided, c.cold = false, false
	generation, untold, self := c.machine.Generation(), c.untold, c.cluster.Advertise
	n.world.Go(func() {
		if untold {
			n.logNotTakenUp(self)
		}
		n.voidState(generation)
	})
}

// lostLocks are locks that were held when the cluster was stopped and are not any more. The log
// names some of them.
type lostLocks struct {
	count int
	keys  []string
}

// maxNamed is how many keys a line in the log names.
const maxNamed = 20

func (l *lostLocks) add(h *lockcore.Held) {
	if l.count++; l.count <= maxNamed {
		l.keys = append(l.keys, string(h.Key))
	}
}

func (l *lostLocks) log(log *zap.Logger, storedBy string) {
	if l.count > 0 {
		log.Warn("locks that a node stored at its stop are not taken up: the active node does not know which of them were released since",
			zap.String("event", "stored-locks-lost"), zap.String("stored_by", storedBy), zap.Int("held", l.count), zap.Strings("keys", l.keys))
	}
}

// logNotTakenUp names the locks that this node stored at its stop, and that are not in the copy of
// the active node.
func (n *Node) logNotTakenUp(self string) {
	n.storing.Lock()
	defer n.storing.Unlock()
	if n.control.left == nil {
		return
	}
	var lost lostLocks
	_, wall := n.world.Clock()
	for i := range n.control.left.held {
		h := &n.control.left.held[i]
		if wall.Sub(n.control.left.written) >= h.Lease {
			continue // It has run out.
		}
		s := n.shardOf(h.Key)
		s.mu.Lock()
		lost.addUnlessHeld(s, h)
		s.mu.Unlock()
	}
	lost.log(n.logger.Load(), self)
}

// addUnlessHeld is called with the shard's mutex held.
func (l *lostLocks) addUnlessHeld(s *shard, h *lockcore.Held) {
	if seen, _, _ := s.table.Look(s.latest, h.Key, 0); seen.Token != h.Token {
		l.add(h)
	}
}

// endLatecomer says what became of the locks that a node had stored, now that it follows this one.
func (n *Node) endLatecomer(l *link) {
	if l.stored == 0 {
		return
	}
	log := n.logger.Load()
	l.lost.log(log, l.addr)
	if l.kept > 0 {
		log.Info("took up the locks that a node stored at its stop",
			zap.String("event", "stored-locks-merged"), zap.String("peer", l.addr), zap.Int("held", l.kept))
	}
	l.stored, l.stoppedFor, l.kept, l.lost = 0, 0, 0, lostLocks{}
}

// fingerprint is a hash of a key and what is decided about it.
type fingerprint uint64

// fingerprintOf returns the fingerprint of a key, an FNV-1a hash.
func fingerprintOf(key []byte) fingerprint { return withText(14695981039346656037, key) }

func withText[T ~[]byte | ~string](f fingerprint, text T) fingerprint {
	for i := range len(text) {
		f = (f ^ fingerprint(text[i])) * 1099511628211
	}
	return f
}

func (f fingerprint) withNumber(number uint64) fingerprint {
	f = (f ^ fingerprint(number)) * 1099511628211
	return f ^ f>>32
}

// ofToken returns the fingerprint of a lock that ended, and ofAcquire of an acquire that did.
func (f fingerprint) ofToken(token uint64) fingerprint { return f.withNumber(1).withNumber(token) }

// claimedBy is for a token whose lock the claimant ended, as far as it may.
func (f fingerprint) claimedBy(by claimant) fingerprint { return withText(f, by) }

func (f fingerprint) ofAcquire(owner *lockcore.Owner, tag uint64) fingerprint {
	return withText(withText(f.withNumber(2).withNumber(tag), owner.Client).withNumber(3), owner.Identity)
}

// remember notes what was decided, as far as it counts for latecomers: the keys that were
// granted, and of others the tokens and acquires that hold nothing any more. It is called with
// the shard's mutex held.
func (s *shard) remember(effects []lockcore.Effect) {
	if !s.node.latecomers.remembers.Load() {
		s.decided = nil
		return
	}
	for i := range effects {
		e := &effects[i]
		key := fingerprintOf(e.Key)
		switch e.Kind {
		case lockcore.Granted:
			if e.Token != s.merging {
				s.rememberOne(key)
			}
		case lockcore.Released, lockcore.Expired:
			s.rememberUnlessGranted(key, key.ofToken(e.Token))
		case lockcore.Refused:
			if e.Op != lockcore.OpAcquire && e.Refusal != lockcore.Denied {
				s.rememberRefusal(e, key)
			}
		case lockcore.Cancelled:
			if i == 0 || effects[i-1].Kind != lockcore.Withdrawn {
				s.rememberUnlessGranted(key, key.ofAcquire(e.Owner, e.Acquire))
			}
		}
	}
}

// rememberRefusal notes that a client has heard that it does not hold the key.
func (s *shard) rememberRefusal(e *lockcore.Effect, key fingerprint) {
	by := entitled
	if conn, is := e.Conn.(*Conn); is {
		by = conn.claimant(e.Key)
	}
	for _, by := range by.all() {
		s.rememberUnlessGranted(key, key.ofToken(e.Token).claimedBy(by))
	}
}

func (s *shard) rememberUnlessGranted(key, f fingerprint) {
	if _, granted := s.decided[key]; !granted {
		s.rememberOne(f)
	}
}

func (s *shard) rememberOne(f fingerprint) {
	if _, known := s.decided[f]; known {
		return
	}
	late := &s.node.latecomers
	if late.count.Add(1) > maxRemembered {
		late.remembers.Store(false)
		return
	}
	if s.decided == nil {
		s.decided = make(map[fingerprint]struct{})
	}
	s.decided[f] = struct{}{}
}

// givenUp reports whether the holder of a stored lock has heard since that it holds nothing, or
// has released it.
func (s *shard) givenUp(h *lockcore.Held) bool {
	key := fingerprintOf(h.Key)
	for _, by := range claimantsOf(s.node.options.Load().Access, h.Owner) {
		if _, token := s.decided[key.ofToken(h.Token).claimedBy(by)]; token {
			return true
		}
	}
	_, acquire := s.decided[key.ofAcquire(h.Owner, h.Tag)]
	return acquire
}

// grantedSince reports whether the key was granted since the start.
func (s *shard) grantedSince(key []byte) bool {
	_, granted := s.decided[fingerprintOf(key)]
	return granted
}

// mergeFrom takes up a lock of another node. It is called with the shard's mutex held.
func (s *shard) mergeFrom(l *link, now lockcore.Instant, h *lockcore.Held) ([]lockcore.Effect, error) {
	if l.stored != 0 {
		return s.mergeStored(l, now, h)
	}
	s.node.forgetsLatecomers()
	return s.table.Merge(now, h)
}

// mergeStored takes up a lock that a latecomer had stored, unless the key was granted since, or
// the holder has given up. It is called with the shard's mutex held.
func (s *shard) mergeStored(l *link, now lockcore.Instant, h *lockcore.Held) ([]lockcore.Effect, error) {
	late := &s.node.latecomers
	// For so long it has run out at least: it was stored with its full length left at most.
	over := l.stoppedFor - h.Lease
	switch remembers := late.remembers.Load(); {
	case remembers && s.givenUp(h):
		return nil, nil
	case !remembers || l.stored < late.oldest:
		if over < 0 {
			l.lost.addUnlessHeld(s, h)
		}
		return nil, nil
	case s.grantedSince(h.Key) && over >= now.Since(late.began):
		return nil, nil // Its lease was over before the key had another holder.
	case s.grantedSince(h.Key):
		s.rememberOne(fingerprintOf(h.Key).ofToken(h.Token)) // Another node may have stored it, too.
		return s.table.Reject(now, h), nil
	}
	effects, err := s.table.Merge(now, h)
	if last := len(effects) - 1; last >= 0 && effects[last].Kind == lockcore.Granted && effects[last].Token == h.Token {
		l.kept++ // Else it was held already: this node has begun with the same copy.
	}
	return effects, err
}
