package replication

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/access"
)

func TestDenialsRecordClientRequestAndCount(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := hostWithRules(t, officeRules())
		backup, stranger := h.connect(), h.connect()
		backup.call("H anna............ 1 " + backupToken)
		first := time.Now()
		backup.call("A 1 0 payroll")
		time.Sleep(time.Hour)
		backup.call("A 1 0 payroll")
		stranger.call("H eve............. 1 the-access-token-of-nobody")
		synctest.Wait()
		all := h.node.Denials()
		if len(all) != 2 {
			t.Fatalf("got %d denials, want 2: %+v", len(all), all)
		}
		for _, d := range all {
			switch d.Reason {
			case DeniedRight:
				if d.Key != "payroll" || d.Op != wire.OpAcquire || d.Identity != "backup" || d.Client != "anna............" ||
					d.Count != 2 || !d.First.Equal(first) || !d.Last.Equal(first.Add(time.Hour)) {
					t.Errorf("got %+v, want two acquires of payroll by backup, an hour apart", d)
				}
			case DeniedToken:
				if d.Op != wire.OpHello || d.Client != "eve............." || d.Identity != "" || d.Addr == "" || d.Count != 1 {
					t.Errorf("got %+v, want one hello by eve without an identity", d)
				}
			default:
				t.Errorf("unexpected denial reason %s", d.Reason)
			}
		}
	})
}

func TestWaiterDeniedByNewRulesIsRecorded(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := hostWithRules(t, officeRules())
		holder, waiter := h.connect(), h.connect()
		for i, phone := range []*caller{holder, waiter} {
			phone.call(fmt.Sprintf("H anna.........%d.. 1 %s", i, backupToken))
		}
		holder.acquire("30", "backup/db")
		waiter.send("A 30 0 backup/db")
		synctest.Wait()
		h.options.Access = access.NewRules(nil, []access.Client{{Name: "backup", Tokens: [][sha256.Size]byte{hashOf(backupToken)}}})
		h.node.Reconfigure(h.env())
		time.Sleep(2 * sweepInterval)
		synctest.Wait()
		if all := h.node.Denials(); len(all) != 1 || all[0].Key != "backup/db" || all[0].Identity != "backup" {
			t.Errorf("got denials %+v, want one of backup/db for backup", all)
		}
	})
}

// denyMany records denials of many different keys for one client.
func denyMany(d *denials, identity, addr string, many int) {
	for i := range many {
		d.note(Denial{Reason: DeniedRight, Op: wire.OpAcquire, Identity: identity, Addr: addr, Last: time.Unix(int64(i), 0)}, fmt.Append(nil, i))
	}
}

func TestDenialFloodEvictsNoOtherClient(t *testing.T) {
	t.Parallel()
	var d denials
	has := func(identity, addr string) bool {
		for _, one := range d.list() {
			if one.Identity == identity && one.Addr == addr {
				return true
			}
		}
		return false
	}
	denyMany(&d, "team-a", "192.0.2.1:1", 1)
	denyMany(&d, "", "192.0.2.1:2", 1)
	denyMany(&d, "team-b", "192.0.2.1:3", 10_000)
	denyMany(&d, "", "192.0.2.2:4", 10_000)
	for i := range 10_000 { // one network
		denyMany(&d, "", fmt.Sprintf("[2001:db8::%x]:1", i), 1)
	}
	if len(d.list()) != 1+1+2*maxDenialsEach+1 || !has("team-a", "192.0.2.1:1") || !has("", "192.0.2.1:2") {
		t.Errorf("got %d denials after three floods, want all five clients represented", len(d.list()))
	}
	for i := range 10_000 { // anonymous clients from many addresses
		denyMany(&d, "", fmt.Sprintf("10.0.%d.%d:1", i/250, i%250), 1)
	}
	if len(d.list()) != maxDenials || d.total != maxDenials || !has("team-a", "192.0.2.1:1") {
		t.Errorf("got %d denials after a flood from many addresses, want %d including team-a's", len(d.list()), maxDenials)
	}
}

func TestQuotaDenialNamesItsOption(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.options.Access = teams(quotaFor("team-a", access.Quota{MaxKeys: 1, MaxWaiters: 1, MaxLease: time.Minute}))
	h.start()
	a := h.member("team-a", "anna")
	tokenOf(t, a.call("A 30 try x"))
	a.expect("A 30 try y", "E A too-many-keys y")
	a.expect("A 61 try z", "E A bad-lease z")
	a.send("A 30 0 x")
	a.expect("A 30 0 x", "E A too-many-waiters x")
	for key, want := range map[string]string{"x": "max_waiters", "y": "max_keys", "z": "max_lease"} {
		if !slices.ContainsFunc(h.node.Denials(), func(d Denial) bool { return d.Reason == DeniedQuota && d.Key == key && d.Limit == want }) {
			t.Errorf("no denial of %s by %s in %+v", key, want, h.node.Denials())
		}
	}
}
