package commands

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/term"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// noticeAfter is how long a command waits for a key before it tells the user.
const noticeAfter = time.Second

// request is the acquire of one "run" or "acquire" command.
type request struct {
	flags      *acquireFlags
	connection *connection
	// keys has the order of the command line.
	keys []string
	// notify reports whether a long wait prints a notice. Under cron that would cause a mail.
	notify bool
	// granted counts the keys acquired so far. The client takes them in sorted order.
	granted atomic.Int64
}

// newRequest checks the flags, and returns the request for key and the keys of --and.
func newRequest(f *acquireFlags, c *connection, key string) (*request, error) {
	if err := f.check(); err != nil {
		return nil, err
	}
	keys, err := f.keys(key)
	if err != nil {
		return nil, err
	}
	watched := c.verbose || term.IsTerminal(int(c.sys.Stderr.Fd()))
	return &request{flags: f, connection: c, keys: keys, notify: watched && !f.quiet && !f.try}, nil
}

// withClient calls fn with a client for this request. An unusable LOCK_NAME or defaultName is
// skipped, because a job should not fail over the name of its file.
func (r *request) withClient(defaultName string, fn func(*client.Client) error) error {
	c := r.connection
	c.options = []client.Option{client.WithHook(r.observe)}
	names := []string{c.source().Name(), defaultName}
	if i := slices.IndexFunc(names, isName); i >= 0 {
		c.options = append(c.options, client.WithName(names[i]))
	}
	return c.withClient(fn)
}

// observe counts and logs the grants.
func (r *request) observe(_ context.Context, e client.Event) {
	if e.Kind == client.EventAcquire && e.Err == nil {
		r.granted.Add(1)
		r.connection.logger().Info("lock acquired", "key", e.Key, "token", wire.FormatToken(e.Token), "waited", e.Duration.Round(time.Millisecond))
	}
}

// acquire acquires all keys or none.
func (r *request) acquire(ctx context.Context, locks *client.Client, more ...client.LockOption) (*client.MultiLock, error) {
	for _, key := range r.keys {
		r.connection.logger().Info("acquiring the lock", "key", key)
	}
	if r.notify {
		waiting, stop := context.WithCancel(ctx)
		var notices sync.WaitGroup
		notices.Go(func() { r.printNotices(waiting, locks) })
		defer notices.Wait()
		defer stop()
	}
	all, err := locks.AcquireAll(ctx, r.keys, append(r.flags.options(), more...)...)
	if held, ok := errors.AsType[*client.HeldError](err); ok {
		return nil, r.flags.conflict(held)
	}
	if hint := r.flags.refusalHint(err, r.connection.sys.Name); hint != "" {
		return nil, fmt.Errorf("%w; %s", err, hint)
	}
	if err == nil || errors.Is(err, client.ErrRefused) || errors.Is(err, client.ErrUnavailable) {
		return all, err
	}
	return nil, fmt.Errorf("waiting for the lock: %w", err)
}

// printNotices prints one line for each key that keeps the request waiting, until ctx ends.
func (r *request) printNotices(ctx context.Context, locks *client.Client) {
	for i, key := range slices.Sorted(slices.Values(r.keys)) {
		awaited := func() bool { return ctx.Err() == nil && r.granted.Load() == int64(i) }
		for notice := ""; awaited(); {
			select {
			case <-ctx.Done():
			case <-time.After(noticeAfter):
			}
			if notice != "" || !awaited() {
				continue
			}
			if notice = waitingNotice(ctx, locks, key, r.flags.options()); notice != "" && awaited() {
				r.connection.sys.PrintStderr(notice)
			}
		}
	}
}

// waitingNotice describes the wait for key. It returns "" if the key is free or no server answers.
func waitingNotice(ctx context.Context, locks *client.Client, key string, opts []client.LockOption) string {
	switch holder, err := locks.Blocker(ctx, key, opts...); {
	case holder.Holders > 0:
		return fmt.Sprintf("waiting for %q, which is %s", key, holder)
	case errors.Is(err, client.ErrRefused):
		return fmt.Sprintf("waiting for %q", key)
	}
	return ""
}

// giveBack frees keys under which no work has begun. It releases them by their tokens, because
// [client.Lock.Release] would keep them for --at-least.
func giveBack(sys *cli.System, locks *client.Client, all *client.MultiLock) {
	var releases sync.WaitGroup
	for _, lock := range all.Locks() {
		if lock.Err() != nil {
			continue // A lost key may belong to a copy of this process, under the same token.
		}
		lock.Detach()
		releases.Go(func() {
			if err := locks.Release(context.Background(), lock.Key(), lock.Token()); err != nil && !errors.Is(err, client.ErrNotHeld) {
				sys.PrintStderr(fmt.Sprintf("warning: could not release the lock, so it stays held until its lease expires: %v", err))
			}
		})
	}
	releases.Wait()
}

// inOrder returns the locks of all in the order of keys.
func inOrder(all *client.MultiLock, keys []string) []*client.Lock {
	locks := make([]*client.Lock, len(keys))
	for _, lock := range all.Locks() {
		locks[slices.Index(keys, lock.Key())] = lock
	}
	return locks
}
