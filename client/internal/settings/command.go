package settings

import (
	"context"
	"errors"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// ForCommand is the [CommandAPI] of package client, which sets it.
var ForCommand any

// ErrMayExpectTLS matches the failure of a connection without TLS that the server closed without a reply. The
// command then names its flag for TLS.
var ErrMayExpectTLS = errors.New("no reply: it may expect TLS")

// CommandAPI is what the command needs of package client beyond its public names. The parameters are that
// package's types of the same names, because this package cannot import it.
type CommandAPI[Client, Option, LockOption, MultiLock, Holder, Waiting any] struct {
	// AsCommand returns the option of every command. It installs the credentials, makes errors name flags
	// instead of Go's options, and passes warnings to the command instead of the log.
	AsCommand func(Credentials, Warner) Option
	// Detaching is for a command that exits while it holds its locks. The server then does not take the
	// expiry of their leases for a crash, unless the job normally releases.
	Detaching Option
	// Supervising is for a command that stops a job when its lock ends. Only a renewal reveals that another
	// client has released the lock. So the client renews a long lease as often as the default one of "run".
	Supervising Option
	// Manual is for a command that a person has typed. The history then records its releases.
	Manual Option
	// PatientOnceQueued is for a command that waits forever. Once a server has taken one of the client's
	// acquires, they all outlast any outage. The command cannot retry by itself, because a new acquire would
	// lose the place in the queue.
	PatientOnceQueued Option

	// Borrow returns a handle for a lock that another process has acquired. The client renews the lock, and
	// never shortens its lease. The caller must detach the handle, or closing the client releases the lock.
	Borrow func(c *Client, ctx context.Context, key string, token uint64, opts ...LockOption) (*MultiLock, error)
	// Blocker and Waiting are like the client's methods, and also return the details of the reply.
	Blocker func(c *Client, ctx context.Context, key string, opts ...LockOption) (Holder, wire.Details, error)
	Waiting func(c *Client, ctx context.Context, key string) (Waiting, wire.Details, error)
	// MaxLease returns the longest lease that the server allows the client, or 0 if no server answers.
	MaxLease func(c *Client, ctx context.Context) time.Duration
	// Doubt returns an error with a [wire.Doubt] if that is why no server is active. It sends nothing.
	Doubt func(c *Client) error
	// Declare declares the job of a key that the client does not hold. It fails like Retire.
	Declare func(c *Client, ctx context.Context, key string, interval wire.Monitor) error
	// Retire retires the job of a key.
	Retire func(c *Client, ctx context.Context, key string) error
}

// Warner learns of the options that had no effect on a successful AcquireAll or AcquireSome.
type Warner interface {
	// NotDeclared means that no server has confirmed the declaration of a job.
	NotDeclared(err error)
}
