package client

import (
	"context"
	"errors"
	"runtime/debug"
	"time"
)

// EventKind says what an [Event] measures. Its values suit the names of spans and the labels of
// metrics. Later releases may add kinds.
type EventKind string

const (
	// EventAcquire is the acquire of one key, including its wait.
	EventAcquire EventKind = "acquire"
	// EventRenew is an automatic renewal or a [Lock.Renew].
	EventRenew EventKind = "renew"
	// EventHold lasts from the grant to the end of a [Lock]. Exactly one follows each successful
	// EventAcquire. Its error is nil unless the lock ended as lost.
	EventHold EventKind = "hold"
	// EventRelease is the request that releases a [Lock] at the server. Its error matches
	// [ErrNotHeld] if only this request revealed a loss.
	EventRelease EventKind = "release"
)

// Event describes a finished step in the life of a lock.
type Event struct {
	Kind EventKind
	Key  string
	// Token is the fencing token, or 0 for a failed acquire.
	Token    uint64
	Start    time.Time
	Duration time.Duration
	// Err is nil if the step succeeded.
	Err error
}

// Hook receives events for metrics and traces. ctx is the context of the acquire, so it carries the
// caller's trace, but it may have ended.
//
// A Hook runs in the goroutine that finished the step. It must be safe for concurrent use and
// return quickly. It must not acquire, renew or release a lock, or close the client. The client
// recovers from a panic in it, and logs the panic.
type Hook func(ctx context.Context, event Event)

// WithHook adds a hook. Several hooks run in the order of their options.
func WithHook(hook Hook) Option {
	return func(o *options) error {
		if hook == nil {
			return errors.New("WithHook needs a function")
		}
		o.hooks = append(o.hooks, hook)
		return nil
	}
}

// startEvent returns the start of an event. Without hooks it saves reading the clock.
func (c *Client) startEvent() int64 {
	if c.opts.hooks == nil {
		return 0
	}
	return c.now()
}

// emit passes an event that ends now to the hooks.
func (c *Client) emit(ctx context.Context, began int64, event Event) {
	event.Start, event.Duration = c.clock.timeOf(began), time.Duration(c.now()-began)
	for _, hook := range c.opts.hooks {
		c.runHook(ctx, hook, event)
	}
}

// runHook logs a panic of the hook, which would otherwise leave a lock held or not renewed.
func (c *Client) runHook(ctx context.Context, hook Hook, event Event) {
	defer func() {
		if value := recover(); value != nil {
			c.opts.log.Error("a hook panicked", "kind", event.Kind, "key", event.Key, "panic", value, "stack", string(debug.Stack()))
		}
	}()
	hook(ctx, event)
}

func (l *Lock) emit(kind EventKind, began int64, err error) {
	if l.client.opts.hooks != nil {
		l.client.emit(l.values, began, Event{Kind: kind, Key: l.key, Token: l.token, Err: err})
	}
}

// emitAcquire reports an acquire that returned l or err.
func (c *Client) emitAcquire(ctx context.Context, key string, began int64, l *Lock, err error) {
	if c.opts.hooks == nil {
		return
	}
	if err != nil {
		c.emit(ctx, began, Event{Kind: EventAcquire, Key: key, Err: err})
		return
	}
	l.emit(EventAcquire, began, nil)
	l.mu.Lock()
	l.reported = true
	ended := l.err
	l.mu.Unlock()
	if ended != nil {
		l.emitHold(ended)
	}
}

// emitHold reports that the lock has ended with err.
func (l *Lock) emitHold(err error) {
	if errors.Is(err, ErrReleased) {
		err = nil
	}
	l.emit(EventHold, l.grantedAt, err)
}
