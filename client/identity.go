package client

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/client/internal/settings"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// helloTurn is the longest time for which an unanswered hello delays the next one.
const helloTurn = 100 * time.Millisecond

// WithName sets the name under which operators and other clients see this client, as in "held by
// nightly-sync on web3". The default is the name of the program. The client adds the host.
//
// The name travels in the client ID, which has room for 40 characters of name and host. Longer ones
// are shortened, and characters other than ASCII letters, digits, '.', '_' and '-' are replaced. A name
// that loses a letter in this way gets six digits of its hash, so put text for people in [WithNote].
func WithName(name string) Option {
	return func(o *options) error {
		if !settings.IsName(name) {
			return fmt.Errorf("the name %q must contain a letter or digit", name)
		}
		o.name = name
		return nil
	}
}

// WithIndependentCallers says that the client acts for many callers that do not wait for each other,
// such as the requests of a web server. The server then leaves it out of its search for deadlocks, and
// logs fewer of its long waits. The client does not warn when it waits for a key that it holds.
func WithIndependentCallers() Option {
	return func(o *options) error {
		o.independent = true
		return nil
	}
}

// Name returns the name that others see in [Holder], such as "nightly-sync@web3". It need not be
// unique.
func (c *Client) Name() string { return wire.ClientName(c.identity.Load().id) }

// ChildEnv returns an entry for the environment of a child process that this program waits for while
// it holds a lock. If the child then waits for a lock, the server knows that this client does too, and
// can report a deadlock.
func (c *Client) ChildEnv() string {
	return wire.ParentsVariable + "=" + wire.Lineage(c.identity.Load().id)
}

func programName() string {
	if len(os.Args) == 0 {
		return ""
	}
	return strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe")
}

// identity is a client ID. Processes that are restored from one snapshot start with the same one,
// and all but one of them must give it up. See invariant 6.
type identity struct {
	id string
	// reconnects reports whether a connection with the ID has ended, as a copy's connections have.
	reconnects atomic.Bool
	// copied reports whether another process uses the ID, and therefore owns its locks.
	copied atomic.Bool
}

// newIdentity returns an ID made of the name, the host and 128 random bits. Copies of a process may
// draw the same random bytes, so the bits also depend on the time and the process ID. Under a parent
// that holds a lock, some of them give way to the parent's mark.
func newIdentity(o *options) *identity {
	// The text of a time has the wall clock and the monotonic clock, in nanoseconds.
	random := sha256.Sum256(fmt.Append(nil, rand.Text(), time.Now(), os.Getpid()))
	host, _ := os.Hostname() // an ID is valid without a host
	text := wire.WithParents(base64.RawURLEncoding.EncodeToString(random[:16]), os.Getenv(wire.ParentsVariable))
	if o.independent {
		text = wire.WithIndependence(text)
	}
	if o.detaching {
		text = wire.WithDetaching(text)
	}
	return &identity{id: wire.ClientID(settings.DistinctName(o.name), host, text)}
}

// newAcquireTag returns the tag for an acquire that begins now. With a counter, copies of a process
// would draw the same tags, and the server would take their acquires for one.
func (c *Client) newAcquireTag(now int64) uint64 {
	for {
		last := c.lastTag.Load()
		if tag := max(last+1, uint64(now)); c.lastTag.CompareAndSwap(last, tag) {
			return tag
		}
	}
}

// takeHelloTurn waits until the previous hello has been answered or is overdue. Hellos then rarely
// overtake each other, so a rejected one usually has the greatest number.
func (c *Client) takeHelloTurn() (end func()) {
	c.helloing <- struct{}{}
	pass := sync.OnceFunc(func() { <-c.helloing })
	overdue := time.AfterFunc(helloTurn, pass)
	return func() {
		overdue.Stop()
		pass()
	}
}

// replaceIfCopied handles a client-in-use for the hello of cn, and reports whether it gave the
// client a new identity. If this process has sent no greater number, another one has.
func (c *Client) replaceIfCopied(cn *conn) bool {
	old := cn.identity
	if !old.reconnects.Load() || cn.number != c.lastConnNumber.Load() || !old.copied.CompareAndSwap(false, true) {
		return false
	}
	c.identity.Store(newIdentity(&c.opts))
	return true
}

// leaveToCopy drops the locks, connections and replays of an identity that was copied.
func (c *Client) leaveToCopy(old *identity) {
	c.recent.clear()
	c.abandoned.clear()
	for _, l := range c.locks.list() {
		if l.owner == old {
			_ = l.lose(ErrCopied)
		}
	}
	for _, cn := range c.router.openConns() {
		cn.closeIfCopied()
	}
	c.opts.log.Warn("another process uses this client's ID, probably a copy from a snapshot: continuing with a new ID")
}

func (cn *conn) closeIfCopied() {
	if cn.identity.copied.Load() {
		cn.close(errNewIdentity)
	}
}

var errNewIdentity = errors.New("the client has taken a new ID")
