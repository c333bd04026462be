package requestlock

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"unique"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule"
	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
)

const (
	// outagePatience is how long a request waits for a server once an outage is known. It covers one
	// redial, so the first request after the server's return gets its lock.
	outagePatience = 500 * time.Millisecond
	// releasePatience is the longest that an answer waits for a release, which then goes on in the
	// background. Without that wait, the caller's next request could find its own key still held.
	releasePatience = 250 * time.Millisecond
	// exitPatience is how long an exit waits for the requests that Caddy has just cut off.
	exitPatience = time.Second
)

// clients has a sharedClient for each Servers that a limiter or a request refers to. Its keys are
// handles, which are much faster to look up.
var clients = caddy.NewUsagePool()

// join returns the client for s. Pair it with leave.
func join(s unique.Handle[Servers]) *sharedClient {
	c, _, _ := clients.LoadOrNew(s, func() (caddy.Destructor, error) { return &sharedClient{servers: s.Value()}, nil })
	return c.(*sharedClient)
}

func leave(s unique.Handle[Servers]) { _, _ = clients.Delete(s) }

// sharedClient is a client that outlives configurations.
type sharedClient struct {
	servers Servers
	// node is the local node that the newest limiter uses, or nil.
	node atomic.Pointer[caddymodule.FrontEnd]
	// outage is set while no server answers.
	outage atomic.Pointer[outage]
	// releases is shared by the releases that begin at about the same time, which saves a timer for each.
	releases atomic.Pointer[deadline]

	// open sets the fields below once, under mu.
	mu          sync.Mutex
	client      *client.Client
	releaseNode func()
	closed      chan struct{}
}

type deadline struct {
	ctx context.Context
	set time.Time
}

type outage struct {
	// latest is the last failure. The cause can change, as when a machine returns from a power cut.
	latest atomic.Pointer[failure]
	over   chan struct{}
}

type failure struct {
	err *client.UnavailableError
	at  time.Time
}

// record keeps the error of a call that has found no server. It drops the key, because other callers
// will see the error.
func (o *outage) record(err error) {
	if unavailable, ok := errors.AsType[*client.UnavailableError](err); ok {
		o.latest.Store(&failure{unavailable, time.Now()})
	}
}

// err returns the last failure, with what remains of a server's doubt by now.
func (o *outage) err() error {
	latest := o.latest.Load()
	if latest == nil {
		return client.ErrUnavailable
	}
	addrs := slices.Clone(latest.err.Addrs)
	for i, addr := range addrs {
		if doubt, ok := addr.Err.(wire.Doubt); ok {
			addrs[i].Err = max(0, doubt-wire.Doubt(time.Since(latest.at)))
		}
	}
	return &client.UnavailableError{Addrs: addrs}
}

// openClients is the set of the clients that are open or still closing.
var openClients sync.Map

// open creates the client, unless it exists.
func (c *sharedClient) open(node *caddymodule.FrontEnd) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.client != nil {
		return nil
	}
	var dial client.DialFunc
	if node != nil {
		c.node.CompareAndSwap(nil, node)
		dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
			return c.node.Load().Dial(ctx, replication.Caller{})
		}
	}
	if c.client, err = c.servers.newClient(dial, clientLog{}); err != nil {
		return err
	}
	c.closed, c.releaseNode = make(chan struct{}), func() {}
	if node != nil {
		c.releaseNode = sync.OnceFunc(node.Retain())
	}
	openClients.Store(c, nil)
	return nil
}

// Destruct implements [caddy.Destructor].
func (c *sharedClient) Destruct() error {
	if c.client == nil {
		return nil
	}
	if err := c.client.Close(context.Background()); err != nil {
		warn("could not release all locks: they will expire with their leases", zap.Error(err))
	}
	c.releaseNode()
	openClients.Delete(c)
	close(c.closed)
	return nil
}

func init() { caddy.OnExit(awaitClients) }

// awaitClients lets ending requests, such as WebSockets, release their locks before the process
// exits. Requests that still run keep theirs until the leases expire.
func awaitClients(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), exitPatience)
	defer cancel()
	for key := range openClients.Range {
		c := key.(*sharedClient)
		select {
		case <-c.closed:
		case <-ctx.Done():
			c.releaseNode()
		}
	}
}

// awaitServer fails if an outage is known, and does not end within patience. So only the first
// requests of an outage look for a server long enough to survive a failover.
func (c *sharedClient) awaitServer(ctx context.Context, patience time.Duration) error {
	o := c.outage.Load()
	if o == nil {
		return nil
	}

	select {
	case <-o.over:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(patience):
		return o.err()
	}
}

// release releases a lock. The client retries after a failure, and logs if it gives up.
func (c *sharedClient) release(lock *client.Lock) {
	d := c.releases.Load()
	if d == nil || time.Since(d.set) > releasePatience/5 {
		ctx, cancel := context.WithCancel(context.Background())
		time.AfterFunc(releasePatience, cancel)
		d = &deadline{ctx, time.Now()}
		c.releases.Store(d)
	}
	_ = lock.Release(d.ctx)
}

// beginOutage keeps asking for a server in the background, until one answers or the client closes.
func (c *sharedClient) beginOutage(err error) {
	o := &outage{over: make(chan struct{})}
	o.record(err)
	if !c.outage.CompareAndSwap(nil, o) {
		return
	}
	warn("no lock server is ready", zap.Error(o.err()))
	go func() {
		for isOutage(err) {
			_, err = c.client.Query(context.Background(), "caddylock/probe") // A denial is an answer too.
			o.record(err)
		}
		c.outage.Store(nil)
		close(o.over)
	}()
}
