package election

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/internal/forspread"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// Spread divides a list of keys, such as the shards of an outbox, evenly among the replicas of a group.
// Each key has its own exclusive lock and token. The numbers of keys that two replicas have differ by at
// most one, and a replica that joins or leaves moves as few keys as possible.
//
// A Spread is safe for concurrent use. Each call of Run or Start is a separate replica.
type Spread struct {
	// membership is the election that every replica wins, because its key is shared.
	membership *Election
	group      string
	keys       []string
}

// NewSpread returns the spread of keys over the replicas of group, without contacting a server. Replicas
// divide a list only with those that have the same keys, in any order. So a deploy can change the list.
//
// The options apply to the lock of each key, and to the replica's membership. That is a shared lock on
// "<group>/spread-of-<number of keys>-<digest of the keys>", for which access rules must give the rights
// "acquire" and "query". A replica adjusts to the others once in each [WithInterval].
//
// NewSpread fails like [New]. It also fails if the group is empty, or if keys is empty, has an invalid
// key, a duplicate or more than [client.MaxMembers].
func NewSpread(locks *client.Client, group string, keys []string, opts ...Option) (*Spread, error) {
	memberKey := membershipKey(group, keys)
	membership, err := newElection(locks, memberKey, opts)
	if err == nil {
		err = checkSpread(group, memberKey, keys)
	}
	if err != nil {
		return nil, fmt.Errorf("spread %.200q: %w", group, err)
	}
	membership.shared = true
	return &Spread{membership: membership, group: group, keys: slices.Clone(keys)}, nil
}

// membershipKey names the list, because replicas with different lists would each serve only a part of theirs.
// The clients of all languages must agree on it.
func membershipKey(group string, keys []string) string {
	digest := sha256.Sum256([]byte(strings.Join(slices.Sorted(slices.Values(keys)), "\n")))
	return fmt.Sprintf("%s/spread-of-%d-%x", group, len(keys), digest[:4])
}

func checkSpread(group, memberKey string, keys []string) error {
	if group == "" {
		return errors.New(`the group is empty; write a name such as "billing/outbox"`)
	}
	if err := forspread.CheckKey(memberKey); err != nil {
		return fmt.Errorf("invalid group: %w", err)
	}
	if len(keys) > client.MaxMembers {
		return fmt.Errorf("the spread has %d keys; list at most %d, and hash your items into that many buckets",
			len(keys), client.MaxMembers)
	}
	if err := wire.CheckPool(wire.MembersOf(keys, 0), 1); err != nil {
		return err
	}
	for i, key := range keys {
		if err := forspread.CheckKey(key); err != nil {
			return fmt.Errorf("keys[%d]: %w", i, err)
		}
	}
	return nil
}

// Run joins the group, and calls work in its own goroutine for each key that the replica gets. The context of
// work carries the key's token for [client.TokenFrom]. It ends when the key goes to another replica, when its
// lock is lost, and when the replica ends. work must then return. The key is not released while work runs,
// and the replica never runs work twice at once for one key.
//
// Work that returns or fails does not end the replica. Its key is released, and is taken again within an
// interval. Errors go to the function of [WithErrorHandler], one at a time, or else to the log as in
// [Election.Start]. It is no error if work returns its context's error after it was told to stop.
//
// If work does not return after a loss, the replica reports that and leaves the group, so that another
// replica takes the key. It keeps its other keys meanwhile, and joins again when that work has returned.
//
// The replica ends with ctx, and Run then returns the context's error. Run also fails if the client is
// closed, if the server refuses a key, the lease or the credentials, or if it is too old for a spread. In each
// case the replica leaves the group at once, and Run returns when all its work has.
func (s *Spread) Run(ctx context.Context, work func(ctx context.Context, key string) error) error {
	if work == nil {
		return fmt.Errorf("spread %q: the work is nil", s.group)
	}
	err := newReplica(ctx, s, work).run()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return fmt.Errorf("spread %q: %w", s.group, err)
}

// Start is [Spread.Run] in the background. It also reports the refusal that ends the replica.
//
// stop ends the replica, and waits until all its work has returned. So work and the error handler must
// cancel ctx instead of calling it.
func (s *Spread) Start(ctx context.Context, work func(ctx context.Context, key string) error) (stop func()) {
	return inBackground(ctx, func(ctx context.Context) {
		err := s.Run(ctx, work)
		if ctx.Err() == nil && !errors.Is(err, client.ErrClosed) {
			s.membership.report(ctx, "the replica was refused, and leaves the spread", err)
		}
	})
}
