package client

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// Client is a client of one lock server or cluster. It is safe for concurrent use, and one is
// enough for a process. Create it with [New] and shut it down with [Client.Close].
type Client struct {
	opts           options
	id             string // identifies this client to the servers
	created        time.Time
	lastConnNumber atomic.Uint64
	callPool       sync.Pool
	router         router
	locks          lockSet
	recent         recentReleases
	abandoned      abandonedAcquires
	count          counters
	// wallClockLead is how far the wall clock was ahead of the monotonic clock at the last check.
	wallClockLead atomic.Int64

	// inflight counts the running operations and background tasks.
	inflight atomic.Int64
	closing  atomic.Bool
	// lastTag shares a cache line with inflight, which every operation also writes. Next to
	// read-only fields it would cause false sharing.
	lastTag  atomic.Uint64
	stopping chan struct{} // closed when Close begins
	idle     chan struct{} // signalled when inflight drops to 0 during Close
	closed   chan struct{} // closed when Close returns

	// lifetime ends when Close stops waiting for replies. All background goroutines then exit.
	lifetime    context.Context
	endLifetime context.CancelFunc
	goroutines  sync.WaitGroup
}

// New returns a client of the lock servers at addrs. An address is host:port, a bare host (port
// 7301), or unix/ followed by the path of a socket. An element of addrs may also list several
// addresses, separated by commas or white space. Duplicates are ignored.
//
// New does not wait for a connection. In the background, the client maintains one connection to
// each address, or two if there is only one address. New returns an error for an empty or malformed
// address and for an invalid option.
func New(addrs []string, opts ...Option) (*Client, error) {
	return defaultOptions().newClient(addrs, opts)
}

func (o *options) newClient(addrs []string, opts []Option) (*Client, error) {
	for _, opt := range opts {
		if err := opt(o); err != nil {
			return nil, fmt.Errorf("lock client: %w", err)
		}
	}
	addrs, err := o.parseAddrs(addrs)
	if err != nil {
		return nil, fmt.Errorf("lock client: %w", err)
	}
	o.warnOfCleartextToken(addrs)
	for _, problem := range o.exposedFiles {
		o.log.Warn("a secret file is not private", "problem", problem)
	}
	c := &Client{
		opts: *o, id: newID(o.name), created: time.Now(), callPool: sync.Pool{New: allocCall},
		stopping: make(chan struct{}), idle: make(chan struct{}, 1), closed: make(chan struct{}),
	}
	c.lifetime, c.endLifetime = context.WithCancel(context.Background())
	c.locks.init()
	c.attachHarness()
	c.router.start(c, addrs)
	return c, nil
}

// now returns the nanoseconds since the client was created, by the monotonic clock. Every int64
// instant in this package is on this scale.
func (c *Client) now() int64 {
	if c.harnessed() {
		return int64(c.opts.harness.Now().Sub(c.created))
	}
	return int64(time.Since(c.created))
}

// wasSuspended reports whether the wall clock has jumped ahead since the last check. The monotonic
// clock stands still while a machine is suspended, so leases may have expired unnoticed.
func (c *Client) wasSuspended() bool {
	now := time.Now()
	ahead := now.Round(0).Sub(c.created.Round(0)) - now.Sub(c.created)
	return ahead-time.Duration(c.wallClockLead.Swap(int64(ahead))) > time.Second
}

func (c *Client) newTag() uint64 { return c.lastTag.Add(1) }

// beginOp registers an operation, or returns ErrClosed. On success the caller must call endOp.
func (c *Client) beginOp() error {
	c.inflight.Add(1)
	if c.closing.Load() {
		c.endOp()
		return ErrClosed
	}
	return nil
}

func (c *Client) endOp() {
	if c.inflight.Add(-1) == 0 && c.closing.Load() {
		notify(c.idle)
	}
}

// background runs task in a goroutine that Close waits for. A task that starts after Close must
// fail at once, as all requests do.
func (c *Client) background(task func()) {
	c.inflight.Add(1)
	go func() {
		defer c.endOp()
		task()
	}()
}

// Close cancels waiting acquires, releases held locks and closes the connections. The cancelled
// acquires and all later operations return [ErrClosed]. Keys stay locked for the rest of the time
// given to [WithAtLeast].
//
// Close waits for the servers' replies until ctx ends, but for at most 5 seconds. If ctx has
// already ended, as it has after a signal, Close still waits for up to a second. An error means
// that some replies are missing. The locks concerned expire with their leases.
//
// No goroutine of the client is left when Close returns. A second Close waits for the first.
func (c *Client) Close(ctx context.Context) error {
	if !c.closing.CompareAndSwap(false, true) {
		return c.awaitClosed(ctx)
	}
	defer close(c.closed)
	limit := releaseTimeout
	if ctx.Err() != nil {
		ctx, limit = context.WithoutCancel(ctx), cleanupTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	close(c.stopping)
	c.router.stopAcquires()
	c.releaseAll()
	err := c.drain(ctx)
	c.router.close()
	c.goroutines.Wait()
	for c.inflight.Load() > 0 { // brief, because every request fails by now
		<-c.idle
	}
	return err
}

func (c *Client) awaitClosed(ctx context.Context) error {
	select {
	case <-c.closed:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("closing the lock client: %w", ctx.Err())
	}
}

// drain waits until no operation is in flight.
func (c *Client) drain(ctx context.Context) error {
	for {
		left := c.inflight.Load()
		if left == 0 {
			return nil
		}
		select {
		case <-c.idle:
		case <-ctx.Done():
			return fmt.Errorf("closing the lock client: %d calls or releases got no reply: %w; %w",
				left, ctx.Err(), c.router.unavailable())
		}
	}
}
