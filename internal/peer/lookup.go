package peer

import (
	"errors"
	"net"
	"time"
)

// slowLookupTime lets a lookup pass two silent name servers, each of which costs 5 seconds by default.
const slowLookupTime = 10 * time.Second

// ExtraTime returns how much longer than [Config.Timeout] a dial may take if the one before it has
// failed with err.
//
// A resolver asks its servers in the same order each time. If the first is silent, every lookup
// outlasts the timeout, and the nodes would never link. Only a dial after such a lookup gets more time,
// so that all other failures are reported as soon as ever.
func ExtraTime(err error) time.Duration {
	lookup, ok := errors.AsType[*net.DNSError](err)
	if ok && lookup.IsTimeout {
		return slowLookupTime
	}
	return 0
}
