package election

import (
	"context"

	"github.com/caddylock/caddylock/client"
)

// Term is one period of leadership. It is safe for concurrent use.
type Term struct{ lock *client.Lock }

// Token returns the fencing token, which is greater than the token of every earlier term.
func (t *Term) Token() uint64 { return t.lock.Token() }

// Done returns a channel that is closed when the term ends.
func (t *Term) Done() <-chan struct{} { return t.lock.Done() }

// Err returns nil during the term. Afterwards it matches [client.ErrLost] or [client.ErrReleased].
func (t *Term) Err() error { return t.lock.Err() }

// Context returns a context that ends with the term and carries its token for [client.TokenFrom].
func (t *Term) Context() context.Context {
	return client.ContextWithToken(t.lock.Context(), t.lock.Key(), t.Token())
}

// Resign ends the term, and the next candidate becomes the leader at once. The term has ended even
// if Resign returns an error. See [client.Lock.Release].
func (t *Term) Resign(ctx context.Context) error { return t.lock.Release(ctx) }
