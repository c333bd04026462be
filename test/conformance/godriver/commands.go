package godriver

import (
	"context"
	"fmt"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/locktest"
	"github.com/caddylock/caddylock/test/poll"
)

// lock is a *client.Lock or a *client.MultiLock.
type lock interface {
	Release(context.Context) error
	Detach()
}

// held is the result of an acquire or a run. The body of a run has only a context, so its lock is
// nil.
type held struct {
	lock
	done <-chan struct{}
	err  func() error
}

func (c *call) execute() error {
	locks, key := c.locks.Load(), c.fields.Get("key")
	switch c.verb {
	case "open":
		return c.adopt(client.New(c.list("addr"), c.clientOptions()...))
	case "open-env":
		return c.adopt(client.NewFromEnv())
	case "acquire":
		return c.acquire(locks)
	case "run":
		return c.run(locks)
	case "campaign":
		return c.campaign(locks)
	case "spread":
		return c.spread(locks)
	case "leader":
		return c.leader(locks, key)
	case "fake":
		c.result("addr", locktest.Start(locktest.WithPort(0)).Addr())
		return nil
	case "leave":
		var err error
		if c.fields.Get("fail") == "true" {
			err = errBody
		}
		c.other("call").leaveOf(key) <- err
		return nil
	case "cancel", "resign":
		c.other("call").cancel()
		return nil
	case "release", "renew", "detach", "check", "watch":
		return c.useLock(c.other("lock").held.Load())
	case "release-token":
		return locks.Release(c.ctx, key, c.token())
	case "renew-token":
		return locks.Renew(c.ctx, key, c.token(), c.duration("lease", client.DefaultLease))
	case "query":
		return c.query(locks, key)
	case "holder":
		return c.holder(locks, key)
	case "close":
		_ = locks.Close(c.ctx) // The protocol ignores missing replies.
		return awaitClientGoroutines()
	}
	return fmt.Errorf("%w: unknown verb %q", errDriver, c.verb)
}

func (c *call) adopt(locks *client.Client, err error) error {
	if err == nil {
		c.locks.Store(locks)
	}
	return err
}

func (c *call) acquire(locks *client.Client) error {
	if c.fields.Has("any") {
		return c.acquireFromPool(locks)
	}
	if !c.fields.Has("keys") {
		l, err := locks.Acquire(c.ctx, c.fields.Get("key"), c.lockOptions()...)
		if err == nil {
			c.held.Store(&held{l, l.Done(), l.Check})
			c.result("token", l.Token())
		}
		return err
	}
	m, err := locks.AcquireAll(c.ctx, c.list("keys"), c.lockOptions()...)
	if err != nil {
		return err
	}
	c.held.Store(&held{m, m.Done(), m.Check})
	var tokens []string
	for _, l := range m.Locks() {
		tokens = append(tokens, strconv.FormatUint(l.Token(), 10))
	}
	c.result("token", strings.Join(tokens, ","))
	return nil
}

func (c *call) run(locks *client.Client) error {
	switch {
	case c.fields.Has("take"):
		return locks.DoSome(c.ctx, c.list("any"), c.take(), c.body, c.lockOptions()...)
	case c.fields.Has("any"):
		return locks.DoAny(c.ctx, c.list("any"), c.body, c.lockOptions()...)
	case c.fields.Has("keys"):
		return locks.DoAll(c.ctx, c.list("keys"), c.body, c.lockOptions()...)
	}
	return locks.Do(c.ctx, c.fields.Get("key"), c.body, c.lockOptions()...)
}

func (c *call) body(ctx context.Context) error {
	c.held.Store(&held{done: ctx.Done(), err: func() error {
		if cause := context.Cause(ctx); cause != context.Canceled {
			return cause
		}
		return client.ErrReleased
	}})

	keys := slices.Sorted(slices.Values(append(c.list("keys"), c.fields["key"]...)))
	if c.fields.Has("any") {
		keys = client.KeysFrom(ctx)
		c.result("key", strings.Join(keys, ","))
	}

	var tokens []string
	for _, key := range keys {
		tokens = append(tokens, strconv.FormatUint(client.TokenFor(ctx, key), 10))
	}
	c.result("token", strings.Join(tokens, ","))
	c.print("entered")
	if c.fields.Get("stubborn") == "true" {
		return <-c.leaveOf("")
	}
	select {
	case err := <-c.leaveOf(""):
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (c *call) useLock(h *held) error {
	switch c.verb {
	case "release":
		return h.Release(c.ctx)
	case "renew":
		return h.lock.(*client.Lock).Renew(c.ctx, c.duration("lease", client.DefaultLease))
	case "detach":
		h.Detach()
		return nil
	case "watch":
		<-h.done
	case "check":
		time.Sleep(c.duration("block", 0))
	}
	return h.err()
}

func (c *call) query(locks *client.Client, key string) error {
	status, err := locks.Query(c.ctx, key)
	if err == nil {
		c.result("token", status.Token)
		c.result("left", status.LeaseLeft().Milliseconds())
		c.result("waiters", status.Waiters)
	}
	return err
}

func (c *call) holder(locks *client.Client, key string) error {
	holder, err := locks.Holder(c.ctx, key)
	if err == nil {
		c.result("token", holder.Token)
		c.result("holders", holder.Holders)
		c.result("age", holder.Age.Milliseconds())
		c.result("name", holder.Name)
		c.result("note", holder.Note)
	}
	return err
}

// awaitClientGoroutines fails if a goroutine stays in the client's code. Calls that Close has
// interrupted need a moment to return.
func awaitClientGoroutines() error {
	return poll.Within(context.Background(), 10*time.Second, func() error {
		var dump strings.Builder
		_ = pprof.Lookup("goroutine").WriteTo(&dump, 2) // A Builder does not fail.
		left := slices.DeleteFunc(strings.Split(dump.String(), "\n\n"), func(stack string) bool {
			return !strings.Contains(stack, "caddylock/client.") || strings.Contains(stack, "(*call).body")
		})
		if len(left) == 0 {
			return nil
		}
		return fmt.Errorf("%w: still running: %s", errDriver, left[0])
	})
}
