package election

import (
	"context"
	"errors"
	"iter"
	"time"

	"github.com/caddylock/caddylock/client"
)

// ErrNoLeader means that no candidate holds the key.
var ErrNoLeader = errors.New("the election has no leader")

// Leader describes the leader at one moment.
type Leader struct {
	// Name is the name of the leader's client, as in [client.Holder]. It need not be unique.
	Name string
	// Token identifies the term.
	Token uint64
	// Age is how long the term has lasted.
	Age time.Duration
	// Note is the text of the leader's [WithNote]. It is empty without one.
	Note string
}

// Leader returns the current leader, or [ErrNoLeader]. Under access rules it needs the "query"
// right. The answer may be outdated when it arrives, so only a [Term] entitles a process to lead.
func (e *Election) Leader(ctx context.Context) (Leader, error) {
	holder, err := e.locks.Holder(ctx, e.key)
	switch {
	case err != nil:
		return Leader{}, err
	case holder.Token == 0:
		return Leader{}, ErrNoLeader
	}
	return Leader{Name: holder.Name, Token: holder.Token, Age: holder.Age, Note: holder.Note}, nil
}

// Observe yields the result of [Election.Leader] at once, and again whenever it changes. A vacancy
// yields [ErrNoLeader] once. An error that can pass, such as an outage, is also yielded once. An
// error that would end [Election.Run] is the last element. The sequence also ends with ctx.
//
// The protocol has no notifications, so Observe polls, see [WithInterval]. It misses a term or a
// vacancy that begins and ends between two polls, and it does not poll while the loop's body runs.
// A new term of the same leader is a change, because it has a new token.
func (e *Election) Observe(ctx context.Context) iter.Seq2[Leader, error] {
	type state struct {
		token          uint64
		vacant, failed bool
		code           client.Code
	}
	return func(yield func(Leader, error) bool) {
		for last := (state{}); ; e.pause(ctx) {
			leader, err := e.Leader(ctx)
			current := state{leader.Token, errors.Is(err, ErrNoLeader), err != nil, codeOf(err)}
			switch {
			case ctx.Err() != nil:
				return
			case isLasting(err):
				yield(Leader{}, err)
				return
			case current != last && !yield(leader, err):
				return
			}
			last = current
		}
	}
}
