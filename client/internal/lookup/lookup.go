// Package lookup has the time that the client and the command allow for the lookup of a host's name.
package lookup

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// A lookup takes 5 seconds if the first name server is silent, which is all the time that a dial has by
// default. So a dial gets Grace on top if its lookup is still running after Slow.
const (
	Slow  = time.Second
	Grace = 3 * time.Second
)

// ErrTimeout means that the time of a dial has run out during its lookup.
var ErrTimeout = errors.New("timed out looking up the host's name")

// Dialer returns a dialer that calls lookedUp at least once when it knows where to connect. A net.Dialer
// creates its first socket when the lookup has ended.
func Dialer(lookedUp func()) *net.Dialer {
	return &net.Dialer{Control: func(string, string, syscall.RawConn) error {
		lookedUp()
		return nil
	}}
}

// WithTimeout is like [context.WithTimeoutCause] for work that begins with a lookup, and calls lookedUp at its
// end. A slow lookup adds grace to the timeout. If the lookup has not ended by then, the cause is [ErrTimeout].
func WithTimeout(parent context.Context, timeout, grace time.Duration, cause error) (ctx context.Context, lookedUp, cancel func()) {
	ctx, end := context.WithCancelCause(parent)
	var ended atomic.Bool
	began := time.Now()
	timer := time.AfterFunc(timeout+grace, func() {
		if ended.Load() {
			end(cause)
		} else {
			end(ErrTimeout)
		}
	})

	lookedUp = sync.OnceFunc(func() {
		ended.Store(true)
		if took := time.Since(began); took <= Slow && ctx.Err() == nil {
			timer.Reset(timeout - took)
		}
	})
	return ctx, lookedUp, func() {
		end(nil)
		timer.Stop()
	}
}
