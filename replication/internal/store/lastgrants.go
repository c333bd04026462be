package store

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io/fs"
	"slices"
	"sync"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/internal/shards"
)

// The file of the last grants exists only if keys are monitored, or once were. It has this layout:
//
//	magic | JSON of a shards.GrantList | SHA-256 of all before
//
// Without the checksum, a token that damage has raised would hide all later grants, on every node.
const (
	lastGrantsFile = "last-grants"
	grantsMagic    = "caddylock last-grants 1\n"
)

// "caddy storage import" brings files of the same layout. It gives them other names, so that they replace no newer
// file. A node merges them at its start, and deletes them once its own file has their contents.
const (
	// importedGrantsFile is for the node whose prefix it has.
	importedGrantsFile = "imported-grants"
	// unclaimedGrantsKey is for a node that takes the place of the exported one, under a new prefix.
	unclaimedGrantsKey = "caddylock/" + importedGrantsFile
)

// storedGrants says how the file relates to [shards.LastGrants].
type storedGrants struct {
	mu     sync.Mutex
	loaded bool
	// version is the one that was last stored, and at says where.
	version uint64
	at      *place
	// imported has the keys of the imported files that are merged, but not deleted yet.
	imported []string
}

// readLastGrants reads the file unless it has been read. Only the file names the declared jobs, so a node must
// try before it replays their grants. A failure needs no log line: Run retries, and the storage has its own probe.
func (s *Store) readLastGrants(ctx context.Context) {
	s.env.AwaitLock(&s.grants.mu)
	defer s.grants.mu.Unlock()
	if s.grants.loaded {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	s.grants.loaded = s.loadLastGrants(ctx, s.place.Load()) == nil
}

// SyncLastGrants reads the last grants of the monitored keys from the storage once, and then stores
// them if they have changed. It logs a failure, which the next call retries.
func (s *Store) SyncLastGrants(ctx context.Context) {
	err := s.syncLastGrants(ctx)
	s.shards.LastGrants.StoreFails.Store(err != nil)
	if err != nil && !errors.Is(err, context.Canceled) {
		s.env.RepeatLog().Warn("cannot keep the last grants of the monitored keys in the data directory: a restart may forget them",
			zap.String("event", "last-grants-not-stored"), zap.Error(err))
	}
}

func (s *Store) syncLastGrants(ctx context.Context) error {
	s.env.AwaitLock(&s.grants.mu)
	defer s.grants.mu.Unlock()
	at, version := s.place.Load(), s.grants.version
	if at != s.grants.at { // A reload can change the storage.
		version = 0
	}
	all := s.shards.LastGrants.Changes(&version)
	if all == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	if !s.grants.loaded {
		if err := s.loadLastGrants(ctx, at); err != nil {
			return err
		}
		s.grants.loaded, version = true, 0
		all = s.shards.LastGrants.Changes(&version)
	}
	err := at.Store(ctx, at.prefix+lastGrantsFile, encodeGrants(all))
	if err != nil {
		return err
	}
	s.grants.version, s.grants.at = version, at
	s.shards.LastGrants.Stored.Store(version)
	s.grants.imported = slices.DeleteFunc(s.grants.imported, func(key string) bool { return at.Delete(ctx, key) == nil })
	return nil
}

// loadLastGrants merges the node's own file and the imported ones.
func (s *Store) loadLastGrants(ctx context.Context, at *place) error {
	s.grants.imported = nil
	own := at.prefix + lastGrantsFile
	for _, key := range []string{own, at.prefix + importedGrantsFile, unclaimedGrantsKey} {
		file, err := at.Load(ctx, key)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		} else if err != nil {
			return err
		}
		s.mergeLastGrants(file)
		if key != own {
			s.grants.imported = append(s.grants.imported, key)
		}
	}
	return nil
}

// mergeLastGrants skips a file that it cannot decode, because no lock depends on it.
func (s *Store) mergeLastGrants(file []byte) {
	if stored, ok := decodeGrants(file); ok {
		s.shards.MergeGrants(stored)
	} else {
		s.env.Log().Warn("the stored last grants are damaged or from a later release: replacing them", zap.String("event", "last-grants-unreadable"))
	}
}

func encodeGrants(all shards.GrantList) []byte {
	text, _ := json.Marshal(all) // Numbers and strings cannot fail.
	file := append([]byte(grantsMagic), text...)
	sum := sha256.Sum256(file)
	return append(file, sum[:]...)
}

func decodeGrants(file []byte) (all shards.GrantList, ok bool) {
	body := file[:max(0, len(file)-sha256.Size)]
	sum := sha256.Sum256(body)
	text, ok := bytes.CutPrefix(body, []byte(grantsMagic))
	if !ok || !bytes.HasSuffix(file, sum[:]) || json.Unmarshal(text, &all) != nil {
		return nil, false
	}
	return all, true
}
