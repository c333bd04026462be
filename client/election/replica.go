package election

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/internal/forspread"
)

// replica is one member of a spread's group. It polls its rank among the members, computes its share of
// the keys from that, and keeps as many takers. Only the takers' locks exclude other replicas, so a wrong
// share can make the spread uneven, but never gives a key two workers.
type replica struct {
	*Spread
	work func(ctx context.Context, key string) error
	// ctx ends with the replica, and its cause says why. Takers derive from it and not from the
	// membership's context, so that a lost membership stops no work.
	ctx context.Context
	end context.CancelCauseFunc

	// Only the membership's goroutine uses these fields.
	share int
	// memberToken is the token of the latest membership. A replica that has stepped aside still polls with it.
	memberToken uint64
	// answered reports whether any poll has had an answer.
	answered bool
	// lastPoll keeps an outage or a rollback of the servers from being reported in each interval.
	lastPoll pollResult

	running sync.WaitGroup
	// reporting makes the calls of the error handler take turns.
	reporting sync.Mutex

	mu     sync.Mutex
	takers []*taker
	// working has the keys whose work has not returned, even if their locks are lost.
	working map[string]bool
	// stuck has the working keys that a taker has had to give back, and whether the replica has reported each.
	stuck map[string]bool
}

// pollResult tells the ways apart in which a poll can end.
type pollResult struct{ failed, tooOld, refused bool }

// taker is one attempt to get any of the keys and to work on it. The replica's mutex guards its fields.
type taker struct {
	// ctx is the context of its wait, and then of its work. Once that has ended, the taker does not count
	// towards the share, because it was stopped, has lost its lock or is done.
	ctx  context.Context
	stop context.CancelFunc
	// token is noKey while it waits.
	token uint64
}

// noKey is greater than every token, so takers without a key are the first to be stopped.
const noKey = math.MaxUint64

func newReplica(ctx context.Context, s *Spread, work func(context.Context, string) error) *replica {
	r := &replica{Spread: s, work: work, working: map[string]bool{}, stuck: map[string]bool{}}
	r.ctx, r.end = context.WithCancelCause(ctx)
	return r
}

// run returns why the replica has ended. It releases the membership before it waits for the work, so that
// the other replicas are ready for each key when its work returns.
func (r *replica) run() error {
	membership := *r.membership
	membership.onError = func(err error) { r.report("the replica is out of its group, and will join again", err) }
	for r.ctx.Err() == nil {
		if err := membership.Run(r.ctx, r.followRank); err != nil {
			r.end(err)
		}
		r.stayOutside()
	}
	r.running.Wait()
	return context.Cause(r.ctx)
}

// followRank polls once in each interval, until the membership's context ends or the replica steps aside.
//
// The shares add up to the number of keys, so only this replica has room for a key that is stuck here. When
// it leaves the group, the shares of the others grow, and one of them takes that key. It reports the key only
// after it has left, because the error handler may be slow.
func (r *replica) followRank(ctx context.Context) error {
	r.memberToken = client.TokenFrom(ctx)
	for ; ctx.Err() == nil; r.membership.pause(ctx) {
		rank, members, err := r.poll(ctx)
		if errors.Is(err, client.ErrClosed) {
			<-ctx.Done() // Close is about to end it.
		}
		if hasPeer := rank > 0 && members > 1; !hasPeer {
			r.reportStuckKeys()
		} else if r.hasStuckKey() {
			break
		}
	}
	return nil
}

// stayOutside keeps the share of a replica that has stepped aside, until it must join again or has ended.
// Without a member, the keys beyond that share would stay free. After a lasting refusal, the replica could
// not learn whether a member is left.
func (r *replica) stayOutside() {
	for r.ctx.Err() == nil {
		r.reportStuckKeys()
		r.membership.pause(r.ctx)
		if r.ctx.Err() != nil {
			return
		}
		_, members, err := r.poll(r.ctx)
		groupIsEmpty := err == nil && members == 0
		if !r.hasStuckKey() || groupIsEmpty || isLasting(err) {
			return
		}
	}
}

// poll asks for the replica's rank, and adjusts the takers. The share stays as it was without a rank above 0.
func (r *replica) poll(ctx context.Context) (rank, members int, err error) {
	rank, members, err = forspread.Rank(ctx, r.membership.locks, r.membership.key, r.memberToken)
	poll := pollResult{failed: err != nil, tooOld: errors.Is(err, forspread.ErrNoRank), refused: isLasting(err)}
	switch {
	case ctx.Err() != nil, errors.Is(err, client.ErrClosed):
		return 0, 0, cmp.Or(err, ctx.Err())
	case poll.tooOld && !r.answered:
		r.end(err)
		return 0, 0, err
	case poll.refused && !r.answered:
		r.end(fmt.Errorf(`%w; a spread needs the right "query" there, or else upgrade the servers`, err))
		return 0, 0, err
	case poll.failed && poll != r.lastPoll:
		r.report("the replica did not learn its rank, and keeps its share", err)
	case rank > 0:
		r.share = (len(r.keys) + members - rank) / members
	}
	r.lastPoll = poll
	r.answered = r.answered || !poll.failed
	r.adjustTakers()
	return rank, members, err
}

func (r *replica) hasStuckKey() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.stuck) > 0
}

// reportStuckKeys reports each key once for as long as it is stuck.
func (r *replica) reportStuckKeys() {
	var keys []string
	r.mu.Lock()
	for key, reported := range r.stuck {
		if !reported {
			keys = append(keys, key)
			r.stuck[key] = true
		}
	}
	r.mu.Unlock()

	for _, key := range keys {
		r.report("the replica has a stuck key",
			fmt.Errorf("the work on %q has lost its lock but still runs, so the replica steps aside for any other until that work returns", key))
	}
}

// adjustTakers starts or stops takers until their number is the share. The oldest locks stay.
func (r *replica) adjustTakers() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.takers = slices.DeleteFunc(r.takers, func(t *taker) bool { return t.ctx.Err() != nil })

	for len(r.takers) < r.share {
		ctx, stop := context.WithCancel(r.ctx)
		t := &taker{ctx: ctx, stop: stop, token: noKey}
		r.takers = append(r.takers, t)
		r.running.Go(func() {
			defer stop()
			r.take(ctx, t)
		})
	}

	slices.SortStableFunc(r.takers, func(a, b *taker) int { return cmp.Compare(a.token, b.token) })
	for _, t := range r.takers[r.share:] {
		t.stop()
	}
}

// take waits for any key, works on it and releases it. It keeps the errors of the work and of the lock apart,
// because the one of the work may be about some other lock.
func (r *replica) take(ctx context.Context, t *taker) {
	var key string
	var workErr error
	err := r.membership.locks.DoAny(ctx, r.keys, func(ctx context.Context) error {
		key = client.KeyFrom(ctx)
		workErr = r.workOn(ctx, t, key)
		return workErr
	}, r.membership.candidateOptions()...)

	switch {
	case workErr != nil, errors.Is(err, client.ErrLost):
		r.report("the work on a key of the spread failed", fmt.Errorf("work on %q: %w", key, err))
	case err == nil, ctx.Err() != nil:
	case isLasting(err):
		r.end(err)
	default:
		r.report("the replica did not get a key, and will try again", err)
	}
}

// workOn calls the work under the key's lock. Its result is the outcome of the job, so a handover gives nil.
func (r *replica) workOn(ctx context.Context, t *taker, key string) error {
	if !r.beginWork(ctx, t, key) {
		return nil
	}
	defer r.endWork(key)

	err := r.work(ctx, key)
	if ctx.Err() != nil && isInterruption(ctx, err) {
		return nil
	}
	return err
}

// beginWork records that a taker works on a key. It returns false if the taker must give the key back,
// because it was stopped during the grant, or because work under a lost lock on that key still runs.
func (r *replica) beginWork(ctx context.Context, t *taker, key string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if ctx.Err() != nil {
		return false
	}
	if r.working[key] {
		if _, known := r.stuck[key]; !known {
			r.stuck[key] = false
		}
		return false
	}
	r.working[key] = true
	t.ctx, t.token = ctx, client.TokenFrom(ctx)
	return true
}

func (r *replica) endWork(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.working, key)
	delete(r.stuck, key)
}

func (r *replica) report(message string, err error) {
	r.reporting.Lock()
	defer r.reporting.Unlock()
	r.membership.report(r.ctx, message, err)
}
