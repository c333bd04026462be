package audit

import (
	"fmt"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// denyMany records denials of many different keys for one client.
func denyMany(d *Denials, identity, addr string, many int) {
	for i := range many {
		d.Remember(Denial{Reason: DeniedRight, Op: wire.OpAcquire, Identity: identity, Addr: addr, Last: time.Unix(int64(i), 0), Key: fmt.Sprint(i)})
	}
}

func TestDenialFloodEvictsNoOtherClient(t *testing.T) {
	t.Parallel()
	d := NewDenials(nil)
	has := func(identity, addr string) bool {
		for _, one := range d.List() {
			if one.Identity == identity && one.Addr == addr {
				return true
			}
		}
		return false
	}
	denyMany(d, "team-a", "192.0.2.1:1", 1)
	denyMany(d, "", "192.0.2.1:2", 1)
	denyMany(d, "team-b", "192.0.2.1:3", 10_000)
	denyMany(d, "", "192.0.2.2:4", 10_000)
	for i := range 10_000 { // one network
		denyMany(d, "", fmt.Sprintf("[2001:db8::%x]:1", i), 1)
	}
	if len(d.List()) != 1+1+2*maxDenialsPerClient+1 || !has("team-a", "192.0.2.1:1") || !has("", "192.0.2.1:2") {
		t.Errorf("got %d denials after three floods, want all five clients represented", len(d.List()))
	}
	for i := range 10_000 { // anonymous clients from many addresses
		denyMany(d, "", fmt.Sprintf("10.0.%d.%d:1", i/250, i%250), 1)
	}
	if len(d.List()) != maxDenials || d.total != maxDenials || !has("team-a", "192.0.2.1:1") {
		t.Errorf("got %d denials after a flood from many addresses, want %d including team-a's", len(d.List()), maxDenials)
	}
}
