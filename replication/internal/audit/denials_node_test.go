package audit_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/session"
	"github.com/caddylock/caddylock/test/nodetest"
)

func TestDenialsRecordClientRequestAndCount(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.HostWithRules(t, hosttest.OfficeRules())
		backup, stranger := h.Connect(), h.Connect()
		backup.Call("H anna............ 1 " + hosttest.BackupToken)
		first := time.Now()
		backup.Call("A 1 0 payroll")
		time.Sleep(time.Hour)
		backup.Call("A 1 0 payroll")
		stranger.Call("H eve............. 1 the-access-token-of-nobody")
		synctest.Wait()
		all := h.Node.Denials()
		if len(all) != 2 {
			t.Fatalf("got %d denials, want 2: %+v", len(all), all)
		}
		for _, d := range all {
			switch d.Reason {
			case replication.DeniedRight:
				if d.Key != "payroll" || d.Op != wire.OpAcquire || d.Identity != "backup" || d.Client != "anna............" ||
					d.Count != 2 || !d.First.Equal(first) || !d.Last.Equal(first.Add(time.Hour)) {
					t.Errorf("got %+v, want two acquires of payroll by backup, an hour apart", d)
				}
			case replication.DeniedToken:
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
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.HostWithRules(t, hosttest.OfficeRules())
		holder, waiter := h.Connect(), h.Connect()
		for i, c := range []*nodetest.Caller{holder, waiter} {
			c.Call(fmt.Sprintf("H anna.........%d.. 1 %s", i, hosttest.BackupToken))
		}
		holder.Acquire("30", "backup/db")
		waiter.Send("A 30 0 backup/db")
		synctest.Wait()
		h.Options.Access = access.NewRules(nil, []access.Client{{Name: "backup", Tokens: []access.TokenHash{hosttest.HashOf(hosttest.BackupToken)}}})
		h.Reload()
		time.Sleep(2 * session.HousekeepingInterval)
		synctest.Wait()
		if all := h.Node.Denials(); len(all) != 1 || all[0].Key != "backup/db" || all[0].Identity != "backup" {
			t.Errorf("got denials %+v, want one of backup/db for backup", all)
		}
	})
}

func TestQuotaDenialNamesItsOption(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	h.Options.Access = hosttest.Teams(hosttest.QuotaFor("team-a", access.Quota{MaxKeys: 1, MaxWaiters: 1, MaxLease: time.Minute}))
	h.Start()
	a := h.ConnectAs("team-a")
	nodetest.TokenOf(t, a.Call("A 30 try x"))
	a.Expect("A 30 try y", "E A too-many-keys y")
	a.Expect("A 61 try z", "E A bad-lease z")
	a.Send("A 30 0 x")
	a.Expect("A 30 0 x", "E A too-many-waiters x")
	for key, want := range map[string]string{"x": "max_waiters", "y": "max_keys", "z": "max_lease"} {
		if !slices.ContainsFunc(h.Node.Denials(), func(d replication.Denial) bool {
			return d.Reason == replication.DeniedQuota && d.Key == key && d.Limit == want
		}) {
			t.Errorf("no denial of %s by %s in %+v", key, want, h.Node.Denials())
		}
	}
}
