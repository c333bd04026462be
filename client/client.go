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
	identity       atomic.Pointer[identity]
	helloing       chan struct{} // a semaphore, see takeHelloTurn
	lastConnNumber atomic.Uint64
	callPool       sync.Pool
	router         router
	locks          lockSet
	recent         recentReleases
	abandoned      abandonedAcquires
	count          counters
	clock          clock
	// caughtUp is the base of the clock for which the timers of the locks are set.
	caughtUp        atomic.Pointer[clockBase]
	warnedOfReentry atomic.Bool

	// inflight counts the running operations and background tasks.
	inflight atomic.Int64
	closing  atomic.Bool
	// lastTag and lastTurn share a cache line with inflight, which every operation also writes. Next
	// to read-only fields they would cause false sharing.
	lastTag  atomic.Uint64
	lastTurn atomic.Uint64 // spreads the attempts over the connections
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
		opts: *o, helloing: make(chan struct{}, 1), callPool: sync.Pool{New: allocCall},
		stopping: make(chan struct{}), idle: make(chan struct{}, 1), closed: make(chan struct{}),
	}
	c.lifetime, c.endLifetime = context.WithCancel(context.Background())
	c.identity.Store(newIdentity(o.name))
	c.clock.start(time.Now())
	c.caughtUp.Store(c.clock.base.Load())
	c.locks.init(c.sweep)
	c.attachHarness()
	c.router.start(c, addrs)
	return c, nil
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
