package requestlock

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule"
	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/replication"
)

const (
	// outagePatience is how long a request waits for a server once an outage is known. It covers one
	// redial, so the first request after the server's return gets its lock.
	outagePatience = 500 * time.Millisecond
	// exitPatience is how long an exit waits for the requests that Caddy has just cut off.
	exitPatience = time.Second
)

// Servers says how to reach the lock servers.
type Servers struct {
	// Addrs are the addresses, separated by spaces. Without any, the node of this process is used.
	Addrs string
	// UseTLS turns on TLS, with TLSFiles.
	UseTLS                       bool
	TLSFiles                     client.TLSFiles
	AccessToken, AccessTokenFile string
}

// newClient returns a client. dial is nil for the network.
func (s Servers) newClient(dial client.DialFunc, log slog.Handler) (*client.Client, error) {
	options := []client.Option{client.WithName("caddy"), client.WithLogger(slog.New(log))}
	if dial != nil {
		options = append(options, client.WithDialer(dial))
	}
	if s.UseTLS {
		options = append(options, client.WithTLSFiles(s.TLSFiles))
	}
	if s.AccessToken != "" {
		options = append(options, client.WithAccessToken(s.AccessToken))
	}
	if s.AccessTokenFile != "" {
		options = append(options, client.WithAccessTokenFile(s.AccessTokenFile))
	}
	if s.Addrs == "" {
		return client.New([]string{"this-node:0"}, options...)
	}
	return client.New([]string{s.Addrs}, options...)
}

// check tries the credentials' files without connecting, because caddy validate calls it too.
func (s Servers) check() error {
	c, err := s.newClient(func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }, slog.DiscardHandler)
	if err != nil {
		return err
	}
	return c.Close(context.Background())
}

// clients has a sharedClient for each Servers that a limiter or a request refers to.
var clients = caddy.NewUsagePool()

// join returns the client for s. Pair it with leave.
func join(s Servers) *sharedClient {
	c, _, _ := clients.LoadOrNew(s, func() (caddy.Destructor, error) { return &sharedClient{servers: s}, nil })
	return c.(*sharedClient)
}

func leave(s Servers) { _, _ = clients.Delete(s) }

// sharedClient is a client that outlives configurations.
type sharedClient struct {
	servers Servers
	// node is that of the newest limiter, or nil.
	node atomic.Pointer[caddymodule.FrontEnd]
	// outage is set while no server answers.
	outage atomic.Pointer[outage]

	// open sets the fields below once, under mu.
	mu          sync.Mutex
	client      *client.Client
	releaseNode func()
	closed      chan struct{}
}

type outage struct {
	err  error
	over chan struct{}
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

// acquire acquires a key. The first requests of an outage look for a server long enough to survive a
// failover, and later ones only briefly.
func (c *sharedClient) acquire(ctx context.Context, key string, limit int, lease, wait time.Duration) (*client.Lock, error) {
	if o := c.outage.Load(); o != nil {
		select {
		case <-o.over:
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(outagePatience):
			return nil, o.err
		}
	}
	waiting := client.WithoutWait()
	if wait > 0 {
		waiting = client.WithWait(wait)
	}
	lock, err := c.client.Acquire(ctx, key, client.Limit(limit), client.WithLease(lease), waiting, client.WithoutHolderLookup())
	if isOutage(err) && ctx.Err() == nil {
		c.beginOutage(err)
	}
	return lock, err
}

// beginOutage keeps asking for a server in the background, until one answers or the client closes.
func (c *sharedClient) beginOutage(err error) {
	// Drop the key from the error, because other callers will see it.
	if unavailable, ok := errors.AsType[*client.UnavailableError](err); ok {
		err = unavailable
	}
	o := &outage{err: err, over: make(chan struct{})}
	if !c.outage.CompareAndSwap(nil, o) {
		return
	}
	warn("no lock server answers", zap.Error(err))
	go func() {
		for isOutage(err) {
			_, err = c.client.Query(context.Background(), "caddylock/probe") // A denial is an answer too.
		}
		c.outage.Store(nil)
		close(o.over)
	}()
}

// warn writes to the log of the current configuration.
func warn(detail string, fields ...zap.Field) {
	logline.Printable(caddy.Log().Named("http.handlers.lock")).With(fields...).
		Warn("the lock directive has a problem", zap.String("event", "directive-problem"), zap.String("detail", detail))
}

// clientLog passes the client's warnings to warn. The client uses neither groups nor With.
type clientLog struct{}

func (clientLog) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }
func (l clientLog) WithAttrs([]slog.Attr) slog.Handler             { return l }
func (l clientLog) WithGroup(string) slog.Handler                  { return l }

func (clientLog) Handle(_ context.Context, record slog.Record) error {
	if strings.HasPrefix(record.Message, "an acquire waits for a key that this client holds") {
		return nil // Requests are meant to wait for each other.
	}
	var fields []zap.Field
	for attr := range record.Attrs {
		fields = append(fields, zap.Stringer(attr.Key, attr.Value))
	}
	warn(record.Message, fields...)
	return nil
}
