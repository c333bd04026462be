package history

import (
	"cmp"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// Wait describes an acquire just before its end, as its queue did. It is zero for a hold. Of several
// holders of a key, the blocker is the one that held it longest.
func (r *Record) Wait() shards.Wait {
	if r.Kind > AlreadyRan && r.Kind != Deadlock {
		return shards.Wait{}
	}

	w := shards.Wait{Place: r.place, Wants: shards.Wants{Key: r.Key, Limit: r.Limit}}
	switch {
	case r.pool != nil:
		w.Wants, w.Blocker = r.pool.Wants, r.pool.Blocker
	case r.Behind != nil:
		w.Blocker = &shards.Blocker{Who: *r.Behind, Claim: shards.Wants{Key: r.Key}}
	case len(r.Holders) > 0:
		h := slices.MaxFunc(r.Holders, func(a, b Hold) int { return cmp.Compare(a.For, b.For) })
		w.Blocker = &shards.Blocker{Who: h.Who, Claim: shards.Wants{Key: r.Key, Limit: h.Limit}, Age: h.For, Holders: max(1, r.HolderCount)}
	}
	return w
}

// isAbout reports whether the record has this key, or is a wait for the pool with this name.
func (r *Record) isAbout(key string) bool {
	return r.Key == key || (r.pool != nil && r.pool.Wants.Key == key)
}

// isRemoval reports whether an operator has ended a wait.
func isRemoval(e *lockcore.Effect, cause *shards.Cause) bool {
	return e.Kind == lockcore.Withdrawn && cause.ForcedBy != nil
}

// addWait completes the record of the acquire that e ends.
func (o *observer) addWait(r *Record, e *lockcore.Effect, cause *shards.Cause) {
	r.pool = o.shard.PoolWait(e)
	if r.Kind == TimedOut || r.Kind == Cancelled {
		r.place = o.shard.Table.PlaceByAge(o.shard.Time(), e.Key, e.Age+e.Wait)
	}
	if isRemoval(e, cause) {
		r.By = cause.ForcedBy.Name()
	}
}

// poolWaitBytes estimates the memory for the wait for a pool.
func poolWaitBytes(w *shards.Wait) int {
	const structs = 176
	size := structs + len(w.Wants.Key)
	if b := w.Blocker; b != nil {
		size += len(b.Claim.Key) + textBytes(&b.Who)
	}
	return size
}

// storedPoolWait is the wait for a pool in the history's file.
type storedPoolWait struct {
	storedWants
	Blocker *storedBlocker `json:"blocker,omitempty"`
}

type storedWants struct {
	Key   []byte         `json:"key"`
	Limit lockcore.Limit `json:"limit,omitempty"`
	Take  int            `json:"take,omitempty"`
}

func storeWants(w shards.Wants) storedWants { return storedWants{[]byte(w.Key), w.Limit, w.Take} }

func (s *storedWants) wants() shards.Wants {
	return shards.Wants{Key: string(s.Key), Limit: s.Limit, Take: s.Take}
}

type storedBlocker struct {
	Who storedOwner `json:"who"`
	storedWants
	Age     time.Duration `json:"age"`
	Holders int           `json:"holders,omitempty"`
	Free    int           `json:"free,omitempty"`
}

func storePoolWait(w *shards.Wait) *storedPoolWait {
	if w == nil {
		return nil
	}
	stored := &storedPoolWait{storedWants: storeWants(w.Wants)}
	if b := w.Blocker; b != nil {
		stored.Blocker = &storedBlocker{*storeOwner(&b.Who), storeWants(b.Claim), b.Age, b.Holders, b.Free}
	}
	return stored
}

func (s *storedPoolWait) wait() *shards.Wait {
	if s == nil {
		return nil
	}
	w := &shards.Wait{Wants: s.wants()}
	if b := s.Blocker; b != nil {
		w.Blocker = &shards.Blocker{Who: *b.Who.owner(), Claim: b.wants(), Age: b.Age, Holders: b.Holders, Free: b.Free}
	}
	return w
}
