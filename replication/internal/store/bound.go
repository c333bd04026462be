package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strconv"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/oplog"
)

const (
	// RetryInterval is the pause after a failed attempt to store the bound.
	RetryInterval = 10 * time.Second
	// ProbeInterval is how often the bound is written again to test the storage. Otherwise only the
	// last node to stop would notice a failure.
	ProbeInterval = time.Minute
)

// readBound rejects a value so high that it would use up the range of tokens.
func (s *Store) readBound(ctx context.Context) (uint64, error) {
	at := s.place.Load()
	text, err := at.Load(ctx, at.prefix+generationFile)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, fmt.Errorf("reading the last generation: %w", err)
	}
	bound, err := strconv.ParseUint(string(text), 10, 64)
	if err != nil || bound > oplog.MaxGeneration {
		return 0, fmt.Errorf("reading the last generation: %s contains %.40q, which is not a valid generation", at.prefix+generationFile, text)
	}
	return bound, nil
}

// writeBound stores a bound and logs a failure. The caller holds mu.
func (s *Store) writeBound(ctx context.Context, bound uint64) error {
	s.Journal.noteBound(bound)

	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	at := s.place.Load()
	err := at.Store(ctx, at.prefix+generationFile, strconv.AppendUint(nil, bound, 10))
	if err != nil {
		err = fmt.Errorf("storing generation %d: %w", bound, err)
	} else {
		s.staleState.Store(false)
	}
	s.bound, s.boundErr = bound, err
	if errors.Is(err, context.Canceled) {
		return err // The node is stopping.
	}
	s.lastErr.Store(&err)
	if err != nil {
		s.env.RepeatLog().Warn("cannot write the data directory: only the journal can keep the locks over a restart", zap.String("event", "generation-not-stored"), zap.Error(err))
	}
	return err
}

// Err returns the result of the last attempt to store the bound. It does not block.
func (s *Store) Err() error {
	if err := s.lastErr.Load(); err != nil {
		return *err
	}
	return nil
}

// RequestBound asks for the next generation to be stored soon. It never blocks.
func (s *Store) RequestBound() {
	select {
	case s.boundRequested <- struct{}{}:
	default:
	}
}

func (s *Store) nextBound() uint64 { return max(s.bound, s.shards.Tokens.Generation()+1) }

func (s *Store) boundOutdated() bool { return s.boundErr != nil || len(s.boundRequested) > 0 }

// Run stores requested bounds and the last grants, retries failures and probes the storage until the
// node stops.
func (s *Store) Run() {
	probe := time.NewTicker(ProbeInterval)
	defer probe.Stop()
	for {
		select {
		case <-s.env.Context.Done():
			return
		case <-s.boundRequested:
			s.advanceBound(true)
			s.SyncLastGrants(s.env.Context) // Every case restarts the interval, which must not postpone this.
		case <-time.After(RetryInterval):
			s.Step()
		case <-s.shards.LastGrants.Urgent:
			s.Step()
		case <-probe.C:
			s.SyncLastGrants(s.env.Context)
			s.probe()
		}
	}
}

// Step stores a requested bound and the last grants, or retries a failure. A simulation calls it in place of Run.
func (s *Store) Step() {
	select {
	case <-s.boundRequested:
		s.advanceBound(true)
	default:
		s.advanceBound(false)
	}
	s.removeReplaced(s.env.Context)
	s.readLastGrants(s.env.Context)
	s.SyncLastGrants(s.env.Context)
}

// advanceBound does nothing before the node is active or follows, because the state file must stay valid.
func (s *Store) advanceBound(requested bool) {
	s.env.AwaitLock(&s.mu)
	defer s.mu.Unlock()
	hasBegun := s.bound != 0 || s.shards.Tokens.Generation() != 0
	if hasBegun && (requested || s.boundErr != nil) {
		_ = s.writeBound(s.env.Context, s.nextBound())
	}
}

func (s *Store) probe() {
	s.env.AwaitLock(&s.mu)
	defer s.mu.Unlock()
	if s.bound != 0 && s.boundErr == nil {
		_ = s.writeBound(s.env.Context, s.bound)
	}
}
