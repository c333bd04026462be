package store

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/copies"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// The files in the storage, after the node's prefix.
const (
	generationFile = "generation"
	stateFile      = "state"
)

// Store is a node's memory. Its methods may be called concurrently. They can wait for the disk or the
// storage unless they say otherwise.
type Store struct {
	Journal *Recorder
	Doubts  *Doubts

	env      *env.Env
	shards   *shards.Set
	manifest *manifestFile
	place    atomic.Pointer[place]
	// staleState reports whether the next start would trust the state file from which this node went on.
	staleState atomic.Bool
	// boundRequested signals that a higher bound should be stored.
	boundRequested chan struct{}
	// lastErr is boundErr for readers that must not wait for mu.
	lastErr atomic.Pointer[error]

	grants storedGrants

	mu sync.Mutex
	// bound is the last bound that this process tried to store, and boundErr the result.
	bound    uint64
	boundErr error
	// storageHung reports whether the storage did not answer at the start.
	storageHung bool
	// These are the files of the start that are not removed yet.
	notes                        notes
	hasStateFile, hasUnsavedNote bool
	// hasCopiedState reports whether the start has found an unreadable state file, and has copied it.
	hasCopiedState bool
	// startedFromJournal reports whether a whole journal had the locks, so that the state file is only a second copy.
	startedFromJournal bool
}

// place is a storage, and the prefix of this node's keys in it.
type place struct {
	Storage
	prefix string
}

// New returns a store that needs Configure.
func New(e *env.Env, set *shards.Set, log *oplog.Log) *Store {
	file := new(manifestFile)
	recorder := &Recorder{OnChange: func() {}, env: e, shards: set, log: log, manifest: file}
	file.saveSoon = recorder.maintainSoon
	recorder.maintenanceDue.Store(true) // Start does the first one. An earlier save would hide why the node must wait.
	return &Store{
		Journal: recorder, Doubts: &Doubts{OnBegin: func(time.Time, string) {}, env: e, manifest: file},
		env: e, shards: set, manifest: file, boundRequested: make(chan struct{}, 1),
	}
}

// Configure sets the storage, and the prefix of this node's keys in it. It does not block.
func (s *Store) Configure(storage Storage, prefix string) {
	if !s.env.Simulated {
		storage = interruptible{ownStorage{storage, s.CheckOwner}}
	}
	s.place.Store(&place{storage, prefix})
}

func (s *Store) stateKey() string { return s.place.Load().prefix + stateFile }

// Stalled reports whether the node must not decide, because of its disk or its storage. It does not
// block.
func (s *Store) Stalled() bool {
	return s.Journal.Stalled() || s.trustsStaleState()
}

// trustsStaleState reports whether the node must not decide, because its next start would go back to the state file.
func (s *Store) trustsStaleState() bool {
	return s.staleState.Load() && !s.Journal.replaced.Load() && !s.Journal.isPrivate()
}

// Start puts the manifest on the disk, and reserves space for a stop. Call it once the start cannot fail.
func (s *Store) Start() {
	s.env.AwaitLock(&s.mu)
	defer s.mu.Unlock()
	s.Journal.settleIn()
	s.FollowDoors()
	s.Journal.maintain()
	if err := s.Journal.flushManifest(); err != nil {
		return
	}

	if s.hasCopiedState {
		_ = s.deleteState(s.env.Context) // If it stays, the next start copies it again.
	}
	s.notes.removeImported(s.Journal.dir)
	if s.hasUnsavedNote {
		_ = s.Journal.dir.Remove(unsavedName) // If it stays, the next start only waits for what is left of its locks.
	}
}

// writeManifest puts the changes of the manifest on the disk. It returns false if the write fails, or if the
// node has no directory, because the next start then does not find them.
func (s *Store) writeManifest() (written bool) {
	err := s.Journal.flushManifest()
	return err == nil && s.Journal.dir != nil
}

var errLastCopy = errors.New("no journal has its locks yet")

// Activate stores the first generation after a start, before any token of it is issued. The saved locks
// stay valid until the next journal has them, so a node that crashes at every start loses nothing.
func (s *Store) Activate(ctx context.Context, generation uint64) {
	s.env.AwaitLock(&s.mu)
	defer s.mu.Unlock()
	if s.env.Stopped() {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	storeErr := s.writeBound(ctx, generation)
	if s.manifest.get().StateFile == 0 || s.env.Stopped() {
		return
	}
	written := s.writeManifest()
	if written {
		// No greater bound outdates the state file, so a start that has lost the manifest would go back to it.
		if storeErr != nil && s.startedFromJournal && s.hasStateFile {
			s.hasStateFile = s.deleteState(ctx) != nil
		}
		return
	}

	// Without a manifest, only the storage can keep the state file from the next start. A node with a
	// directory does not delete its last copy, because it can wait for its journal instead.
	deleteErr := errLastCopy
	if s.Journal.dir == nil {
		deleteErr = s.deleteState(ctx)
	}
	if storeErr == nil || deleteErr == nil {
		return
	}

	s.staleState.Store(true)
	if !s.Journal.isPrivate() {
		s.env.Log().Error("cannot write the data directory: this node grants no locks until it can", zap.String("event", "state-not-voided"),
			zap.NamedError("storing", storeErr), zap.NamedError("deleting", deleteErr))
	}
}

// Follow stores the generation of the active node, and puts this node's own journal on the disk. That
// stays until [Recorder.Retire].
func (s *Store) Follow(generation uint64) {
	s.env.AwaitLock(&s.mu)
	defer s.mu.Unlock()
	if s.env.Stopped() {
		return
	}

	s.Journal.seal()
	s.manifest.change(func(m *manifest) {
		m.Floor = max(m.Floor, generation)
		m.Closed = false
		m.Locks = cmp.Or(m.Locks, locksElsewhere)
	})
	written := s.writeManifest()

	// Without a manifest, a greater bound would outdate a state file that is still needed.
	mayStore := written || s.manifest.get().StateFile == 0
	if mayStore && generation > s.bound {
		_ = s.writeBound(s.env.Context, generation)
	}
}

// Settle finishes the work that [Recorder.Begin] or [Recorder.Retire] has begun.
func (s *Store) Settle(ctx context.Context) {
	s.Journal.maintain()
	s.removeReplaced(ctx)
}

// removeReplaced removes the files from which the node has started, once a later copy has their locks.
func (s *Store) removeReplaced(ctx context.Context) {
	s.env.AwaitLock(&s.mu)
	defer s.mu.Unlock()
	if !s.Journal.replaced.Load() || s.env.Stopped() {
		return
	}

	s.notes.removeUnmerged(s.Journal.dir)
	s.notes = nil
	if s.hasStateFile {
		_ = s.deleteState(ctx) // The manifest no longer names it.
	}
}

func (s *Store) deleteState(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	s.hasStateFile = false
	return s.place.Load().Delete(ctx, s.stateKey())
}

// LeaveQuorum records the end of the node's quorum.
func (s *Store) LeaveQuorum(id uint64) {
	s.manifest.change(func(m *manifest) { m.Quorum, m.EndedQuorum = 0, id })
	if err := s.Journal.flushManifest(); err != nil {
		s.env.Log().Warn("cannot record the end of the quorum: a node that missed it may need a recovery; keep this node running until all others have left the quorum",
			zap.String("event", "quorum-end-not-stored"), zap.Error(err))
	}
}

// AwaitManifest returns once the disk has the changes of the manifest so far, or has failed to take them.
func (s *Store) AwaitManifest() {
	_ = s.Journal.flushManifest() // It logs the failure, and the next maintenance tries again.
}

// WatchManifest is AwaitManifest for a caller that times the disk itself. It calls progress meanwhile, as
// [WithProgress] does. Only one call may run at a time.
func (s *Store) WatchManifest(progress func()) {
	s.Journal.onProgress.Store(&progress)
	defer s.Journal.onProgress.Store(nil)
	s.AwaitManifest()
}

// The methods below do not block. The manifest gets their changes soon.

// SetLineage describes the locks on which this node decides. It is saved with their generation.
func (s *Store) SetLineage(l copies.Lineage) { s.manifest.change(func(m *manifest) { m.Lineage = l }) }

// SetAlone notes whether this node decides without a standby in sync, and reports whether that is new.
func (s *Store) SetAlone(alone bool) (changed bool) {
	if s.manifest.get().Alone == alone {
		return false
	}

	s.manifest.update(func(m *manifest) { m.Alone = alone })
	return true
}

// SetAway notes the listed peers that are down while this node decides. Only a peer's return is saved at once,
// because a start after a crash would not wait for that peer.
func (s *Store) SetAway(addrs []string) {
	before := s.manifest.get().Away
	set := func(m *manifest) { m.Away = addrs }
	if slices.ContainsFunc(before, func(addr string) bool { return !slices.Contains(addrs, addr) }) {
		s.manifest.update(set)
	} else if !slices.Equal(before, addrs) {
		s.manifest.change(set)
	}
}

// SetPeers notes the other nodes that this one has met in its cluster. They are saved with the next change, or
// by the housekeeping.
func (s *Store) SetPeers(addrs []string) {
	if !slices.Equal(s.Peers(), addrs) {
		s.manifest.change(func(m *manifest) { m.Peers = addrs })
	}
}

// Peers returns the last value of SetPeers, also from an earlier process. The caller must not change it.
func (s *Store) Peers() []string { return s.manifest.get().Peers }

// SetReached notes how far the standbys in sync have got, while another peer is not in sync.
func (s *Store) SetReached(a copies.Ancestor) { s.manifest.update(func(m *manifest) { m.Reached = a }) }

// NoteFollowed notes that another node keeps the locks of a generation.
func (s *Store) NoteFollowed(generation uint64) {
	if s.manifest.get().Followed < generation {
		s.manifest.update(func(m *manifest) { m.Followed = generation })
	}
}

// EndedQuorum returns the ID of the last quorum that the node has left, or 0.
func (s *Store) EndedQuorum() uint64 { return s.manifest.get().EndedQuorum }

// JoinQuorum notes that a formed quorum has the locks.
func (s *Store) JoinQuorum(id uint64) {
	s.manifest.update(func(m *manifest) {
		m.handOver()
		m.Quorum, m.Peers = id, nil
	})
	s.Journal.replaced.Store(true)
	s.Doubts.Apply((*copies.Standing).JoinQuorum)
}
