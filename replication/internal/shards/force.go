package shards

import (
	"cmp"
	"errors"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/lockcore"
)

// Operator identifies the sender of an administrative request, for the audit trail.
type Operator struct {
	// User is the login name, and Operator the name in the access rules. Both may be empty.
	User, Operator string
	// Addr is where the request came from.
	Addr string
}

// Name returns the operator's name in the access rules, or else its login or its address.
func (o *Operator) Name() string {
	addr := o.Addr
	if addr == "@" { // Linux gives every client of a Unix socket this address.
		addr = "a user of the admin socket"
	}
	return cmp.Or(o.Operator, o.User, addr)
}

// Errors of ForceRelease.
var (
	ErrNotDeciding = errors.New("this node is not deciding about locks now")
	ErrNotHeld     = errors.New("the key is not held")
	ErrTaken       = errors.New("the key is held with another token")
)

// ForceRelease releases a lock on behalf of an operator, and returns it as it was. The key's other
// holders keep their locks.
func (set *Set) ForceRelease(key string, token uint64, by Operator) (Lock, error) {
	s := set.Of([]byte(key))
	at, ok := s.Lock(set.env.Now())
	if !ok {
		s.Unlock()
		return Lock{}, ErrNotDeciding
	}
	seen, _, _ := s.Table.Look(at, []byte(key), 0)
	if found := s.Table.HoldersAfter(at, []byte(key), token-1, 1); len(found) > 0 {
		seen.Held = found[0] // If its token is another, the release fails.
	}
	released := lockOf(&seen)
	effects := s.Table.Release(at, &lockcore.Release{Token: token, Key: []byte(key)})
	if last := &effects[len(effects)-1]; last.Refuses(lockcore.OpRelease) {
		err := ErrTaken
		if last.Refusal == lockcore.NotHeld {
			err = ErrNotHeld
		}
		s.Commit(effects, Cause{})
		return Lock{}, err
	}
	s.Commit(effects, Cause{ForcedBy: &by})
	return released, nil
}

// ByFields returns the log fields of a client that has changed another's lock. by may be nil.
func ByFields(by *lockcore.Owner) []zap.Field {
	if by == nil {
		return nil
	}
	return []zap.Field{
		zap.String("by_identity", by.Identity), zap.String("by_client", by.Client),
		logline.ClientNameAs("by_client_name", by.Client), zap.String("by", by.Addr),
	}
}
