package lockcore

import (
	"math"
	"time"
)

// Conn identifies a client connection. It can be any comparable value, and nil means none. The
// table keeps it while an acquire waits for its reply, and returns it in effects.
type Conn any

// Mover is a [Conn] that knows whether its client is about to resend its acquires on another one.
type Mover interface {
	// Moving reports whether the waiters of the closed connection are awaited instead of skipped.
	Moving() bool
}

// Owner identifies the client that made an acquire. It must not change after it is passed to a
// table.
type Owner struct {
	// Client is the ID that the client chose, or empty.
	Client string
	// Identity is the client's authenticated identity, or empty. The same ID under two identities
	// names two different clients.
	Identity string
	// Addr is the client's network address, for display.
	Addr string
	// Account is shared by all owners of the identity. If it is nil, nothing is charged. The table
	// sets it from [Limits] for owners from a snapshot or another node.
	Account Account
	// Note says why the client has made the acquire, or is empty. No decision depends on it. A holder keeps
	// the note of its grant, and a waiter has that of its latest resend.
	Note string
}

// Named returns a copy of the owner without its account.
func (o *Owner) Named() Owner {
	return Owner{Client: o.Client, Identity: o.Identity, Addr: o.Addr, Note: o.Note}
}

func (o *Owner) textBytes() int { return len(o.Client) + len(o.Identity) + len(o.Addr) }

// Limit is the most holders of its key that an acquire tolerates, itself included.
type Limit uint32

const (
	// Exclusive tolerates no other holder. A table treats the limit 1 the same, and reports it as
	// Exclusive.
	Exclusive Limit = 0
	// Unlimited tolerates any number of holders.
	Unlimited Limit = math.MaxUint32
)

// Shared reports whether the limit tolerates other holders.
func (n Limit) Shared() bool { return n > 1 }

func (n Limit) normal() Limit {
	if n.Shared() {
		return n
	}
	return Exclusive
}

// Acquire asks for a key.
type Acquire struct {
	// Conn must not be nil.
	Conn Conn
	// Owner must not be nil.
	Owner *Owner
	// Tag identifies the acquire within its client. Zero means no tag.
	Tag uint64
	// Lease is how long the key is held, from the moment of the grant. It must be positive.
	Lease time.Duration
	// Wait is how long to queue for a held key. Zero means not at all, and Forever means no limit.
	Wait time.Duration
	// Limit is the most holders that the acquire tolerates. A resent acquire must repeat it.
	Limit Limit
	// WrongLimit rejects the acquire unless it already holds the key. If it waits, it leaves the queue.
	WrongLimit bool
	// Offer makes a resendable acquire that has to wait get Offered in place of its grant. It is granted when
	// it is resent within [OfferTime], which shows that its client is alive. So does a [Release] of the key
	// just before its turn, and then it is granted at once.
	Offer bool
	// Bounded rejects a new acquire that would have to wait behind MaxQueue or more others.
	Bounded  bool
	MaxQueue uint32
	// Key may be reused by the caller. The table stores a copy.
	Key []byte
}

// Rights decides which locks of other identities a client may release and renew.
type Rights interface {
	// MayEnd reports whether the client may release or renew the lock. The table calls it only if
	// the token is right and the holder has another identity. It must not keep or change key.
	MayEnd(holder *Owner, key []byte) bool
}

// Sender is [Rights] that can name their client for [Effect.By].
type Sender interface {
	// StrangerTo returns the client, or nil if holder is the client itself under an earlier identity.
	StrangerTo(holder *Owner) *Owner
}

// Release ends the hold that has the token.
type Release struct {
	Conn  Conn
	Tag   uint64
	Token uint64
	// Identity is the client's authenticated identity, or empty.
	Identity string
	// Rights is consulted for a lock of another identity. If it is nil, the token is enough.
	Rights Rights
	Key    []byte
	// Final says that the release ends a scheduled run. Only the holder's identity can say so.
	Final bool
	// Client has sent the release, and so is alive. It may be nil. See [Acquire.Offer].
	Client *Owner
}

// Keep renews a lease, so that it ends Lease from now. That may also shorten it. Token, Identity
// and Rights are checked as for [Release].
type Keep struct {
	Conn     Conn
	Tag      uint64
	Token    uint64
	Lease    time.Duration
	Identity string
	Rights   Rights
	Key      []byte
	// Final says that the holder is done, and leaves the lock to expire.
	Final bool
}

// Cancel ends the owner's acquire with the tag Target, whether it waits or holds the key.
type Cancel struct {
	Conn   Conn
	Owner  *Owner
	Tag    uint64
	Target uint64
	Key    []byte
}

// Query asks for the state of a key.
type Query struct {
	Conn Conn
	Tag  uint64
	Key  []byte
	// Who asks for the longest-standing holder. The answer is Identified instead of Queried.
	Who bool
	// Limit, if it is shared, makes Who ask what blocks an acquire with that limit. That is the first
	// waiter in line if the holders leave room.
	Limit Limit
}
