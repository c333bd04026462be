package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/client/internal/harness"
	"github.com/caddylock/caddylock/client/internal/settings"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// Defaults of the options.
const (
	DefaultLease            = 30 * time.Second
	DefaultPingInterval     = 5 * time.Second
	DefaultPingTimeout      = 5 * time.Second
	DefaultDialTimeout      = 5 * time.Second
	DefaultUnavailableAfter = 5 * time.Second
)

// DialFunc opens a connection, like [net.Dialer.DialContext]. It must be safe for concurrent use
// and return when ctx ends.
type DialFunc func(ctx context.Context, network, addr string) (net.Conn, error)

type options struct {
	name             string
	independent      bool
	hooks            []Hook
	tls              *settings.Renewable[*tls.Config] // nil without TLS
	tlsOff           bool                             // the user has turned TLS off
	accessToken      *settings.Renewable[string]      // nil without a token
	exposedFiles     []string                         // warnings about secret files, kept until the logger is known
	dial             lookupDialFunc
	harness          harness.Harness
	fromEnv          bool // the addresses are from LOCK_ADDR
	tokenWithheld    bool // the enclosing "caddylock run" has kept its access token out of the environment
	customDialer     bool // dial was set by WithDialer
	log              *slog.Logger
	pingInterval     time.Duration
	pingTimeout      time.Duration
	dialTimeout      time.Duration
	unavailableAfter time.Duration
	detaching        bool
	manual           bool
	queued           *atomic.Bool    // nil without settings.CommandAPI.PatientOnceQueued
	command          settings.Warner // nil unless the client belongs to the command

	// dialTimeoutSet and unavailableAfterSet report whether the program chose these times. A slow lookup
	// extends only the defaults.
	dialTimeoutSet, unavailableAfterSet bool
	// skipsDoubts reports whether acquires give up at a server in doubt, whatever their wait.
	skipsDoubts bool
	// maxRenewalInterval limits the time between renewals, unless it is 0.
	maxRenewalInterval time.Duration
	// unavailableAfterName is what errors call the option that sets unavailableAfter.
	unavailableAfterName string
}

func defaultOptions() *options {
	return &options{
		name:             programName(),
		dial:             dialNetwork,
		log:              slog.New(slog.DiscardHandler),
		pingInterval:     DefaultPingInterval,
		pingTimeout:      DefaultPingTimeout,
		dialTimeout:      DefaultDialTimeout,
		unavailableAfter: DefaultUnavailableAfter,

		unavailableAfterName: "client.WithUnavailableAfter",
	}
}

// Option configures a [Client]. Pass it to [New].
type Option func(*options) error

// WithDialer opens connections with dial instead of a [net.Dialer]. With [WithTLS], the client runs
// TLS over the connections that dial returns. Without TLS it sends its access token over them as it is,
// because dial may lead into a tunnel.
func WithDialer(dial DialFunc) Option {
	return func(o *options) error {
		if dial == nil {
			return errors.New("WithDialer needs a function")
		}
		o.dial, o.customDialer = withoutLookup(dial), true
		return nil
	}
}

// Logger returns the logger from [WithLogger], or one that discards everything.
func (c *Client) Logger() *slog.Logger { return c.opts.log }

// WithLogger logs new and lost connections, changes of the active node, lost locks, failed cleanups,
// failures of [WithMonitor] and duplicate addresses. Successful requests are not logged. By default the
// client logs nothing.
func WithLogger(log *slog.Logger) Option {
	return func(o *options) error {
		if log == nil {
			return errors.New("WithLogger needs a *slog.Logger")
		}
		o.log = log
		return nil
	}
}

// WithPing sets how often the client pings each connection, busy or idle, and how long a connection
// may be silent after a ping before the client closes it. Both must be at least a millisecond, and
// both default to 5 seconds.
//
// Keep interval well below the server's client_timeout (15 seconds), after which the server
// disconnects a silent waiter.
func WithPing(interval, timeout time.Duration) Option {
	return func(o *options) error {
		if interval < time.Millisecond || timeout < time.Millisecond {
			return fmt.Errorf("WithPing(%s, %s): both must be at least 1ms", interval, timeout)
		}
		o.pingInterval, o.pingTimeout = min(interval, wire.MaxWait), min(timeout, wire.MaxWait)
		return nil
	}
}

// WithDialTimeout limits the total time for the dial, the TLS handshake and the server's first
// reply. The default is 5 seconds, or 8 if the lookup of the host's name takes more than a second. While
// an operation waits for a silent dial, the client starts up to two more beside it, in case the address
// leads to several nodes. If the server accepts them and does not answer, only one dial at a time follows.
func WithDialTimeout(d time.Duration) Option {
	return func(o *options) error {
		if d <= 0 {
			return fmt.Errorf("WithDialTimeout(%s): must be positive", d)
		}
		o.dialTimeout, o.dialTimeoutSet = d, true
		return nil
	}
}

// WithUnavailableAfter sets how long an operation looks for a usable server before it returns
// [ErrUnavailable]. Even if d is 0, an operation makes as many attempts as there are addresses, and
// at least two. The default is 5 seconds. It also ends a queued acquire, so raise it if waiters must
// outlast a slow restart. Each outage gets the whole time. An operation fails sooner, with [ErrRefused],
// once every address has refused the client's access token or certificate.
//
// Without this option, an acquire also waits for a server that grants nothing after a power cut, if
// the end that the server names lies within its wait. An unlimited wait accepts an end within a
// minute, once.
//
// If the only reachable node is an active one that a newer one has superseded, an operation may
// wait up to 15 seconds for the newer one, and then use the older.
func WithUnavailableAfter(d time.Duration) Option {
	return func(o *options) error {
		if d < 0 {
			return fmt.Errorf("WithUnavailableAfter(%s): must not be negative", d)
		}
		o.unavailableAfter, o.unavailableAfterSet = d, true
		return nil
	}
}

type lockOptions struct {
	margin time.Duration
	lease  time.Duration
	wait   time.Duration // wire.Try, wire.Forever or a duration
	// atLeast and atMost are 0 if they are not set.
	atLeast, atMost time.Duration
	limit           uint32       // as in wire.Request
	monitor         wire.Monitor // 0 without WithMonitor
	renew           bool
	skipLookup      bool
	// provisional marks a key that AcquireAll holds while it waits for others. It is always renewed,
	// and atLeast does not apply yet.
	provisional bool

	// offer, bounded and maxQueue are as in wire.Request.
	offer, bounded bool
	maxQueue       uint32
	// limitOf points to the argument of WithMemberLimits, so that the options stay comparable.
	// pool is nil unless the acquire is a pool's.
	limitOf *func(key string) int
	pool    *poolAcquisition
	// note is nil without a note.
	note *string
}

// LockOption configures [Client.Acquire], [Client.Do] and the other methods that acquire keys.
type LockOption func(*lockOptions) error

// WithLease requests a lease other than [DefaultLease]. The lease must be positive and at most the
// server's max_lease. It is rounded up to whole milliseconds.
func WithLease(lease time.Duration) LockOption {
	return func(o *lockOptions) (err error) {
		o.lease, err = wireDuration("lease", lease)
		return err
	}
}

// WithWait limits how long an acquire waits in the queue of a held key. The wait must be positive.
// It is rounded up to whole milliseconds.
func WithWait(wait time.Duration) LockOption {
	return func(o *lockOptions) (err error) {
		if wait == 0 {
			return errors.New("WithWait(0) is ambiguous: use WithoutWait or WithWaitForever")
		}
		o.wait, err = wireDuration("wait", wait)
		return err
	}
}

// WithoutWait makes an acquire fail with [ErrHeld] if it would have to queue for the key.
func WithoutWait() LockOption {
	return func(o *lockOptions) error {
		o.wait = wire.Try
		return nil
	}
}

// WithWaitForever makes an acquire wait until its context ends. It is the default of
// [Client.Acquire] and [Client.Do].
func WithWaitForever() LockOption {
	return func(o *lockOptions) error {
		o.wait = wire.Forever
		return nil
	}
}

// WithoutRenewal turns off automatic renewal, so the lock expires with its lease unless the caller
// uses [Lock.Renew]. The client still renews the lock once whenever it cannot tell when the lease
// ends: after a grant that followed a long silence on the connection, and after the wall clock has
// jumped ahead, as it does when the machine was suspended.
func WithoutRenewal() LockOption {
	return func(o *lockOptions) error {
		o.renew = false
		return nil
	}
}

// waitAfter returns the wait that remains after the given time has passed.
func (o lockOptions) waitAfter(passed time.Duration) time.Duration {
	if o.wait == wire.Try || o.wait == wire.Forever {
		return o.wait
	}
	return max(wire.Try, o.wait-passed)
}

// scratchOptions recycles the values that options write to, which escape to the heap.
var scratchOptions = sync.Pool{New: func() any { return new(lockOptions) }}

// makeLockOptions applies opts to the defaults.
func makeLockOptions(wait time.Duration, opts []LockOption) (lockOptions, error) {
	o := lockOptions{lease: DefaultLease, wait: wait, renew: true}
	if len(opts) == 0 {
		return o, nil
	}
	scratch := scratchOptions.Get().(*lockOptions)
	defer scratchOptions.Put(scratch)
	*scratch = o
	for _, opt := range opts {
		if err := opt(scratch); err != nil {
			return o, err
		}
	}

	o = *scratch
	if o.margin > maxMargin(o.lease) {
		return o, fmt.Errorf("the margin of %s exceeds a quarter of the lease of %s: shorten the margin or lengthen the lease", o.margin, o.lease)
	}
	if o.atMost != 0 && o.atLeast > o.atMost {
		return o, fmt.Errorf("the at-least time of %s exceeds the at-most time of %s", o.atLeast, o.atMost)
	}
	return o, nil
}

// wireDuration rounds d up to whole milliseconds and caps it at the protocol's maximum.
func wireDuration(name string, d time.Duration) (time.Duration, error) {
	if d <= 0 {
		return 0, fmt.Errorf("%s of %s: must be positive", name, d)
	}
	return (min(d, wire.MaxWait) + time.Millisecond - 1).Truncate(time.Millisecond), nil
}
