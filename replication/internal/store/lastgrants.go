package store

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"sync"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/shards"
)

// lastGrantsFile exists only if keys are monitored, or once were.
const lastGrantsFile = "last-grants"

// storedGrants says how the file relates to [shards.LastGrants].
type storedGrants struct {
	mu      sync.Mutex
	loaded  bool
	version uint64
}

// SyncLastGrants reads the last grants of the monitored keys from the storage once, and then stores
// them if they have changed. It logs a failure, which the next call retries.
func (s *Store) SyncLastGrants(ctx context.Context) {
	if err := s.syncLastGrants(ctx); err != nil && !errors.Is(err, context.Canceled) {
		s.env.RepeatLog().Warn("cannot keep the last grants of the monitored keys in the data directory: a restart may forget them",
			zap.String("event", "last-grants-not-stored"), zap.Error(err))
	}
}

func (s *Store) syncLastGrants(ctx context.Context) error {
	s.grants.mu.Lock()
	defer s.grants.mu.Unlock()
	at, version := s.place.Load(), s.grants.version
	all := s.shards.LastGrants.Changes(&version)
	if all == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	if !s.grants.loaded {
		text, err := at.Load(ctx, at.prefix+lastGrantsFile)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		var stored shards.GrantList
		if json.Unmarshal(text, &stored) == nil { // A damaged file is replaced.
			s.shards.LastGrants.Merge(stored)
		}
		s.grants.loaded, version = true, 0
		all = s.shards.LastGrants.Changes(&version)
	}
	text, err := json.Marshal(all)
	if err == nil {
		err = at.Store(ctx, at.prefix+lastGrantsFile, text)
	}
	if err == nil {
		s.grants.version = version
	}
	return err
}
