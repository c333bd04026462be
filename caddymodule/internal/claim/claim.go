package claim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// Address is a listen address, in the form that [net.Listen] takes.
type Address struct{ Network, Address string }

// TakenError reports that another process uses an address.
type TakenError struct {
	// Address is the requested address, and Other is the one that the other process has claimed.
	// They can differ if one is a wildcard. Other is empty if that process has no claim.
	Address, Other string
	// PID identifies the other process. It is 0 if unknown.
	PID int
}

func (e *TakenError) Error() string {
	process := "another process"
	if e.PID != 0 {
		process += fmt.Sprintf(" (pid %d)", e.PID)
	}
	if e.Other == "" {
		process += " uses that address"
	} else {
		process += " serves them at " + e.Other
	}
	return fmt.Sprintf("cannot serve locks at %s: %s; stop that process first, or give this one another address", e.Address, process)
}

// heldClaim is this process's reference-counted claim on an endpoint.
type heldClaim struct {
	release func()
	refs    int
}

var (
	// mu guards held and serializes making and releasing claims.
	mu sync.Mutex
	// held are the claims of this process.
	held = make(map[endpoint]*heldClaim)
)

// pollInterval is how often Take retries while another process has an address.
const pollInterval = 50 * time.Millisecond

// Take claims either all of addrs or none. If another process has one, Take retries until ctx is
// done and then returns a [*TakenError]. A process may claim an address several times, and keeps it
// until every caller has called release.
//
// Programs that make no claims can share an address too. Pass false for listening if this process
// has no listeners yet. Take then treats any listener at an address as another process.
func Take(ctx context.Context, addrs []Address, listening bool) (release func(), err error) {
	endpoints, err := resolveAll(addrs)
	if err != nil {
		return nil, err
	}
	for {
		err := tryTake(endpoints, listening)
		if err == nil {
			return sync.OnceFunc(func() { unref(endpoints) }), nil
		}
		if _, taken := errors.AsType[*TakenError](err); !taken {
			return nil, err
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(pollInterval):
		}
	}
}

// tryTake makes one attempt to claim all endpoints.
func tryTake(endpoints []endpoint, listening bool) error {
	mu.Lock()
	defer mu.Unlock()
	if err := claimMissing(endpoints); err != nil {
		return err
	}
	for _, ep := range endpoints {
		if !listening && ep.hasListener() {
			releaseUnused(endpoints)
			return &TakenError{Address: ep.String()}
		}
	}
	for _, ep := range endpoints {
		held[ep].refs++
	}
	return nil
}

// claimMissing claims the endpoints that this process does not have yet. The caller holds mu.
func claimMissing(endpoints []endpoint) error {
	missing := slices.DeleteFunc(slices.Clone(endpoints), func(ep endpoint) bool { return held[ep] != nil })
	if len(missing) == 0 {
		return nil
	}
	// Without this lock, two processes could each claim some endpoints and block each other.
	unlock, err := lockClaims()
	if err != nil {
		return err
	}
	defer unlock()
	for i, ep := range missing {
		release, err := ep.claim()
		if err != nil {
			releaseUnused(missing[:i])
			return err
		}
		held[ep] = &heldClaim{release: release}
	}
	return nil
}

// unref undoes one successful tryTake.
func unref(endpoints []endpoint) {
	mu.Lock()
	defer mu.Unlock()
	for _, ep := range endpoints {
		held[ep].refs--
	}
	releaseUnused(endpoints)
}

// releaseUnused releases the claims that have no references. The caller holds mu.
func releaseUnused(endpoints []endpoint) {
	for _, ep := range endpoints {
		if h := held[ep]; h != nil && h.refs == 0 {
			h.release()
			delete(held, ep)
		}
	}
}
