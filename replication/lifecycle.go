package replication

import (
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/role"
)

// ErrStarted is returned by Start for a node that was started before.
var ErrStarted = errors.New("the lock node was started before")

// Start takes up what the node left when it was shut down last, chooses a
// generation greater than all before, and begins to serve. A storage that fails
// is a warning, not an error: locks are served without it, and tokens still
// grow by the clock.
func (n *Node) Start(ctx context.Context, env Env) error {
	if err := env.Options.Validate(); err != nil {
		return err
	}
	n.lifecycle.Lock()
	defer n.lifecycle.Unlock()
	if n.phase != unstarted {
		return ErrStarted
	}
	if err := env.Cluster.Validate(); err != nil {
		return err
	}
	n.configure(env)
	if env.Options.Access != nil {
		for _, c := range n.conns.list() {
			c.identifyAnew() // It came before the rules.
		}
	}
	startup, cancel := context.WithTimeout(ctx, storageTimeout)
	defer cancel()
	n.startup = startup
	if len(env.Cluster.Peers) > 1 {
		// It may be long until the node decides.
		n.startup = n.background
	}
	last, left := n.recall(startup)
	n.startControl(env.Cluster, last, left)
	if n.world.loops {
		n.running.Go(n.sweep)
		n.running.Go(n.storeBounds)
	}
	n.phase = serving
	defer n.conns.begin()
	if n.world.loops && !n.control.clustered() {
		<-n.control.opening
		// Whoever opens the shards has the mutex until they are.
		n.control.mu.Lock()
		defer n.control.mu.Unlock()
	}
	return nil
}

// recall reads what the node left in its storage.
func (n *Node) recall(ctx context.Context) (last uint64, left *state) {
	n.storing.Lock()
	defer n.storing.Unlock()
	log := n.logger.Load()
	last, err := n.generations.last(ctx)
	if err != nil {
		log.Warn("going on by the clock alone", zap.String("event", "generation-not-read"), zap.Error(err))
	}
	return last, n.state.load(ctx, last, log)
}

// openCold lets a node decide that has just started: it first stores its generation
// and takes up what it left. That is void from the moment the new generation is
// stored; if that cannot be done, it is only taken up once it is deleted, for a
// file that stays valid would bring released locks back at a later start.
func (n *Node) openCold(generation uint64) {
	n.world.Go(func() {
		void := n.storeCold(generation)
		c := &n.control
		c.mu.Lock()
		defer c.mu.Unlock()
		close(c.opening)
		if c.machine == nil || !c.reigns || c.opened {
			return // The storage was slow: the node has ended, or others have decided since.
		}
		if void && c.restored && !c.copied && c.copy.taken == [numShards]bool{} {
			n.clearTables()
		}
		// The node may have been paused since the machine made it active.
		n.step(role.Tick{})
		if !c.reigns {
			return
		}
		if !c.frozen && !c.opened {
			n.openShards(true)
		}
		n.logger.Load().Info("this node is ready to grant locks", zap.String("event", "serving"), zap.Uint64("generation", generation),
			zap.Int64("keys", n.quota.used.Load()))
	})
}

// storeCold returns whether what the node left must not be taken up.
func (n *Node) storeCold(generation uint64) (void bool) {
	ctx, cancel := context.WithTimeout(n.startup, storageTimeout)
	defer cancel()
	n.storing.Lock()
	defer n.storing.Unlock()
	log := n.logger.Load()
	stored := n.storeBound(ctx, generation)
	left := n.control.left
	n.control.left = nil
	if left == nil || n.background.Err() != nil {
		return false // A node that ends stores its state anew.
	}
	_, now := n.world.Clock()
	if deleted := n.state.delete(ctx); stored != nil && deleted != nil {
		log.Error("the locks held before are not taken up: the storage cannot be written",
			zap.String("event", "state-not-voided"), zap.String("delete_before_next_start", n.state.key), zap.NamedError("storing", stored), zap.NamedError("deleting", deleted))
		return true
	}
	if !n.control.restored {
		n.restore(left, now)
	}
	return false
}

// voidState is for a node that follows another one: what it left in its storage is
// void.
func (n *Node) voidState(generation uint64) {
	n.storing.Lock()
	defer n.storing.Unlock()
	if n.background.Err() != nil || generation <= n.bound {
		return
	}
	_ = n.storeBound(n.background, generation)
	if n.control.left != nil {
		n.control.left = nil
		_ = n.state.delete(n.background)
	}
}

// restore fills the tables; all of the state, or nothing.
func (n *Node) restore(left *state, now time.Time) {
	log := n.logger.Load()
	left.elapse(now, n.options.Load())
	if err := n.fill(left); err != nil {
		n.makeTables()
		log.Error("the locks held before are not taken up", zap.String("event", "state-not-restored"), zap.Error(err))
		return
	}
	log.Info("took up the locks held before the node was stopped", zap.String("event", "state-restored"), zap.Int("held", len(left.held)),
		zap.Int("waiting", len(left.waiting)), zap.Duration("stopped_for", now.Sub(left.written)))
}

func (n *Node) fill(left *state) error {
	now := n.now()
	for i := range left.held {
		h := &left.held[i]
		if err := n.shardOf(h.Key).table.RestoreHeld(now, h); err != nil {
			return fmt.Errorf("restoring the lock %q: %w", h.Key, err)
		}
	}
	for i := range left.waiting {
		w := &left.waiting[i]
		if err := n.shardOf(w.Key).table.RestoreWaiting(now, w); err != nil {
			return fmt.Errorf("restoring a waiter for %q: %w", w.Key, err)
		}
	}
	return nil
}

// Shutdown ends the node: it hands off, or stops deciding and stores its state for
// the next start, writes the replies that are due, and closes all connections. It
// returns when that is done or ctx is over; connections still open then are cut.
// Calling it again, or without a start, does nothing.
func (n *Node) Shutdown(ctx context.Context) error {
	n.lifecycle.Lock()
	defer n.lifecycle.Unlock()
	if n.phase == ended {
		return nil
	}
	defer n.clientLines.Flush()
	defer n.trail.end()
	started := n.phase == serving
	n.phase = ended
	if !started {
		n.setMode(mode{kind: refuses})
		n.hub.end()
		n.closeConns(ctx)
		return nil
	}
	n.BeginShutdown()
	n.awaitHandoff(ctx)
	return n.finishShutdown(ctx)
}

// finishShutdown is what remains once the node has handed off, or cannot.
func (n *Node) finishShutdown(ctx context.Context) error {
	last := n.endControl()
	if !last {
		n.endLinks() // Nothing is acknowledged any more, which the active node may wait for.
	}
	n.takeUpParked()
	n.stop()
	n.running.Wait()
	left := n.freeze()
	n.hub.end()
	if !last {
		n.closeConns(ctx)
		return nil
	}
	defer n.endLinks()
	if !n.world.loops {
		defer n.closeConns(ctx)
		return n.leave(ctx, left)
	}
	// Side by side: a storage that hangs must not cost the clients the replies
	// that are due.
	stored := make(chan error, 1)
	go func() { stored <- n.leave(ctx, left) }()
	n.closeConns(ctx)
	return <-stored
}

// freeze stops every shard from deciding and returns what they hold, for the
// bound that is in the storage or will have to be.
func (n *Node) freeze() *stateWriter {
	n.storing.Lock()
	defer n.storing.Unlock()
	if len(n.boundWanted) > 0 {
		n.boundErr = errBoundWanted
	}
	if n.boundErr != nil {
		n.bound = n.nextBound()
	}
	_, wall := n.world.Clock()
	w := newStateWriter(n.bound, wall)
	for i := range n.shards {
		s := &n.shards[i]
		now := s.freeze()
		s.table.Snapshot(now, w.heldLock, w.waitingAcquire)
		s.mu.Unlock()
		if i == 0 {
			w.makeRoom(numShards - 1)
		}
	}
	return w
}

// errBoundWanted: the bound is not in the storage, and nobody has tried.
var errBoundWanted = errors.New("the bound was not stored yet")

// leave stores what the shards held for the next start, and the bound it goes
// with.
func (n *Node) leave(ctx context.Context, w *stateWriter) error {
	n.storing.Lock()
	defer n.storing.Unlock()
	log := n.logger.Load()
	var err error
	if n.boundErr != nil {
		err = n.storeBound(ctx, n.bound)
	}
	if err == nil {
		err = n.state.store(ctx, w.finish())
	}
	if err != nil {
		log.Error("the locks held now are lost to the next start", zap.String("event", "state-not-stored"), zap.Int("held", w.locks), zap.Error(err))
		return err
	}
	log.Info("stored the locks held for the next start",
		zap.String("event", "state-stored"), zap.Int("held", w.locks), zap.Int("waiting", w.waiters))
	return nil
}

// closeConns ends every connection, gently until ctx is over.
func (n *Node) closeConns(ctx context.Context) {
	empty := n.conns.stop()
	for _, c := range n.conns.list() {
		c.finish()
	}
	select {
	case <-empty:
		return
	case <-ctx.Done():
	}
	for _, c := range n.conns.list() {
		c.abort()
	}
	<-empty
}

// storeBound makes bound the last generation. Until it can be stored, a warning:
// tokens then grow over a restart by the clock alone.
func (n *Node) storeBound(ctx context.Context, bound uint64) error {
	n.bound = bound
	n.boundErr = n.generations.store(ctx, bound)
	n.noteStorage(n.boundErr)
	if n.boundErr != nil && !errors.Is(n.boundErr, context.Canceled) { // then the node ends
		n.repeatedLog.Load().Warn("tokens grow by the clock alone until the storage works", zap.String("event", "generation-not-stored"), zap.Error(n.boundErr))
	}
	return n.boundErr
}

// noteStorage notes for the status whether the storage can be written.
func (n *Node) noteStorage(failure error) {
	switch {
	case failure == nil:
		n.storageError.Store(nil)
	case !errors.Is(failure, context.Canceled): // then the node ends
		n.storageError.Store(&failure)
	}
}

// wantBound has the next bound stored soon. It never blocks: it is called
// while a shard decides.
func (n *Node) wantBound() {
	select {
	case n.boundWanted <- struct{}{}:
	default:
	}
}

const (
	// boundRetry is how long after a failure the bound is tried again.
	boundRetry = 10 * time.Second
	// storageCheck is how often it is looked whether the storage can still be written: else only
	// the last node that stops would find out, and lose its locks.
	storageCheck = time.Minute
)

// storeBounds stores a bound one ahead of the generation in use when it is
// wanted, and tries again until that works.
func (n *Node) storeBounds() {
	retry := time.NewTimer(boundRetry)
	defer retry.Stop()
	check := time.NewTicker(storageCheck)
	defer check.Stop()
	for {
		select {
		case <-n.background.Done():
			return
		case <-n.boundWanted:
			n.storeNextBound()
		case <-check.C:
			n.checkStorage()
		case <-retry.C:
			if n.lacksBound() {
				n.storeNextBound()
			}
		}
		retry.Reset(boundRetry)
	}
}

// checkStorage stores the bound that is stored already.
func (n *Node) checkStorage() {
	n.storing.Lock()
	defer n.storing.Unlock()
	if n.bound != 0 && n.boundErr == nil {
		_ = n.storeBound(n.background, n.bound)
	}
}

func (n *Node) lacksBound() bool {
	n.storing.Lock()
	defer n.storing.Unlock()
	return n.boundErr != nil
}

func (n *Node) storeNextBound() {
	n.storing.Lock()
	defer n.storing.Unlock()
	if n.bound == 0 {
		return // The node has neither decided nor followed yet: what is stored counts.
	}
	_ = n.storeBound(n.background, n.nextBound())
}

// nextBound is one ahead of the generation in use, or that of the node that is followed.
func (n *Node) nextBound() uint64 { return max(n.bound, n.tokens.generation()+1) }
