// Package harness connects a client to package locktest, without adding to the client's API.
package harness

import (
	"sync/atomic"
	"time"
)

// Timer is the part of [time.Timer] that a client uses.
type Timer interface {
	Stop() bool
	Reset(d time.Duration) bool
}

// Harness replaces the clock of one client and controls its outages. The client assumes that its
// requests and their replies take no time on this clock.
type Harness interface {
	// Now and AfterFunc measure leases and waits. Context deadlines stay on the system's clock.
	Now() time.Time
	AfterFunc(d time.Duration, f func()) Timer
	// BeforeOp is called before an acquire, a query or an explicit renewal begins, and may delay it.
	BeforeOp()
	// Outage returns the error with which every request must fail at once, or nil.
	Outage() error
	// Attach is called once, while the client is created.
	Attach(Client)
}

// Client is a harness's view of its client.
type Client interface {
	// Inflight counts the running operations and background tasks. A queued acquire counts once.
	Inflight() int
	// Renew renews the lock with the token, if the client has it, and waits for the result.
	Renew(token uint64)
}

// Option returns the client.Option that installs h. Package client sets it.
var Option func(h Harness) any

// FromEnv replaces client.NewFromEnv while it is set. It takes a []client.Option and returns a *client.Client.
var FromEnv atomic.Pointer[func(opts any) (any, error)]
