package client

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/client/internal/harness"
	"github.com/caddylock/caddylock/client/internal/settings"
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
	lastPool        atomic.Pointer[poolList]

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

// NewFromEnv is like [New], but reads the environment variables of the command line:
//
//	LOCK_ADDR               the addresses, separated by commas; the default is 127.0.0.1:7301
//	LOCK_NAME               the client's name, see WithName
//	LOCK_ACCESS_TOKEN       the access token, see WithAccessToken
//	LOCK_ACCESS_TOKEN_FILE  instead of that, a file with the token, see WithAccessTokenFile
//	LOCK_TLS                true or false; if it is empty, each of the next five turns TLS on
//	LOCK_TLS_CA             a file with the CA certificates to trust instead of the system's
//	LOCK_TLS_CA_DATA        such a file in base64, which applies unless LOCK_TLS_CA exists
//	LOCK_TLS_CERT           a file with the client certificate
//	LOCK_TLS_KEY            a file with its private key
//	LOCK_TLS_SERVER_NAME    the name in the server's certificate, if not the host dialled
//
// Options override the variables. An unusable LOCK_NAME is ignored, and any other invalid variable
// is an error. The files are checked, and read for each new connection, as with [WithTLSFiles].
//
// In a test, [github.com/caddylock/caddylock/client/locktest.NewForEnv] takes the place of the variables.
func NewFromEnv(opts ...Option) (*Client, error) {
	if newClient := harness.FromEnv.Load(); newClient != nil {
		c, err := (*newClient)(opts)
		return c.(*Client), err
	}

	o := defaultOptions()
	o.fromEnv = true
	o.tokenWithheld = os.Getenv(settings.WithheldVariable) != ""
	addrs, fromEnv, err := readSettings(o.source())
	if err != nil {
		return nil, fmt.Errorf("lock client: %w", err)
	}
	return o.newClient(addrs, append(fromEnv, opts...))
}

// source returns the reader of the variables and of secret files.
func (o *options) source() settings.Source {
	return settings.Source{
		Getenv: os.Getenv, Command: "caddylock",
		Warn: func(message string) { o.exposedFiles = append(o.exposedFiles, message) },
	}
}

// readSettings returns the arguments for New.
func readSettings(source settings.Source) (addrs []string, opts []Option, err error) {
	addrs, config, err := source.Servers(nil)
	if err != nil {
		return nil, nil, err
	}
	// Scripts use LOCK_NAME for their own purposes, so an unusable name is not an error.
	if name := source.Name(); settings.IsName(name) {
		opts = append(opts, WithName(name))
	}
	token, err := source.AccessToken()
	return addrs, append(opts, withCredentials(source.Follow(config, token))), err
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
	if o.accessToken != nil && o.tls == nil && !o.tlsOff && !o.customDialer {
		o.dial = o.dialLoopback
	}
	for _, problem := range o.exposedFiles {
		o.log.Warn("a secret file is not private", "problem", problem)
	}
	c := &Client{
		opts: *o, helloing: make(chan struct{}, 1), callPool: sync.Pool{New: allocCall},
		stopping: make(chan struct{}), idle: make(chan struct{}, 1), closed: make(chan struct{}),
	}
	c.lifetime, c.endLifetime = context.WithCancel(context.Background())
	c.identity.Store(newIdentity(o))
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

// beginCall is like beginOp, for an operation that does not belong to a held lock. It keeps a test that
// has replaced the environment's server from reaching the real one.
func (c *Client) beginCall() error {
	if c.opts.fromEnv && harness.FromEnv.Load() != nil {
		return errOlderThanFake
	}
	return c.beginOp()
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
