package session_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/session"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

func TestRequestsWithoutRightAreDenied(t *testing.T) {
	t.Parallel()
	h := hosttest.HostWithRules(t, hosttest.OfficeRules())
	backup, janitor, anon := h.Connect(), h.Connect(), h.Connect()
	backup.Call("H anna............ 1 " + hosttest.BackupToken)
	janitor.Call("H bert............ 1 " + hosttest.JanitorToken)
	token := backup.Acquire("30", "backup/db")
	denied := []struct {
		sender *nodetest.Caller
		lines  []string
	}{
		{backup, []string{"A 30 0 backup", "A 30 try public/x", "A 30 try deploy", "Q backup/db"}},
		{janitor, []string{"A 30 try backup/db", "A 30 0 x"}},
		{anon, []string{"A 30 try backup/db", "R " + token + " backup/db", "K " + token + " 0.001 backup/db", "Q backup/db", "Q public"}},
	}
	count := uint64(0)
	for _, d := range denied {
		for _, line := range d.lines {
			key := line[strings.LastIndexByte(line, ' ')+1:]
			d.sender.Expect(line, "E "+line[:1]+" denied "+key)
			count++
		}
	}
	if got := h.Node.Stats().Refused[wire.CodeDenied]; got != count {
		t.Errorf("%d requests were denied, but %d were counted", count, got)
	}
	anon.Expect("Q public/x", "Q 0 0 0 public/x")
	anon.Expect("P", "P")
	backup.Expect("K "+token+" 30 backup/db", "K "+token+" backup/db")
	backup.Expect("C 7 elsewhere", "C 7 elsewhere")
	if got := janitor.Call("Q backup/db"); !strings.HasPrefix(got, "Q "+token+" ") {
		t.Errorf("janitor's query: got %q, want the holder's token", got)
	}
	janitor.Expect("R "+token+" backup/db", "R "+token+" backup/db")
	entries := h.Logs.FilterMessage("access denied").All()
	if uint64(len(entries)) != count {
		t.Fatalf("got %d log lines, want one per denial", len(entries))
	}
	if fields := entries[0].ContextMap(); fields["identity"] != "backup" || fields["key"] != "backup" || fields["op"] != "A" {
		t.Errorf("got fields %v, want the identity, key and op of the first denial", fields)
	}
}

func TestUnknownAccessTokenIsDenied(t *testing.T) {
	t.Parallel()
	h := hosttest.HostWithRules(t, hosttest.OfficeRules())
	c := h.Connect()
	c.Expect("H anna............ 1 "+hosttest.BackupToken+"?", "E H denied -")
	c.Expect("Q public/x", "E Q need-hello public/x")
	c.Expect("P", "P")
	if got := c.Call("H anna............ 1 " + hosttest.BackupToken); !strings.HasPrefix(got, "H lock/1 active ") {
		t.Errorf("valid token: got %q, want a hello reply", got)
	}
	c.Acquire("30", "backup/db")
}

// Clients can therefore get their tokens before the rules are introduced.
func TestAnyAccessTokenIsAcceptedWithoutRules(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	c := h.Connect()
	c.Call("H anna............ 1 " + hosttest.BackupToken)
	c.Acquire("30", "k")
}

// Another identity with the same client ID can neither give up the client's connections nor learn
// its tokens.
func TestClientIDIsScopedToIdentity(t *testing.T) {
	t.Parallel()
	rules := access.NewRules([]access.Grant{{Right: access.Acquire, Prefix: true}}, []access.Client{hosttest.Team("backup"), hosttest.Team("janitor")})
	h := hosttest.HostWithRules(t, rules)
	anna := h.Connect()
	anna.Call("H anna............ 7 " + hosttest.BackupToken)
	token := strings.Fields(anna.Call("A#1 30 try k"))[1]
	for _, hello := range []string{"H anna............ 8 " + hosttest.JanitorToken, "H anna............ 8"} {
		thief := h.Connect()
		thief.Call(hello)
		thief.Expect("A#1 30 try k", "T#1 k")
		thief.Expect("C 1 k", "C 1 k")
		thief.Expect("X 7", "X 7")
	}
	anna.Expect("K "+token+" 30 k", "K "+token+" k")
	again := h.Connect()
	again.Call("H anna............ 8 " + hosttest.BackupToken)
	again.Expect("A#1 30 try k", "A#1 "+token+" k")
}

func TestNewRulesApplyToOpenConnectionsAndWaiters(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		holder, waiter := h.ConnectAsync(), h.ConnectAsync()
		holder.Send("A 3600 try deploy", "A 3600 try backup/db")
		waiter.Send("H anna............ 1 " + hosttest.BackupToken + "\nA#1 30 0 deploy\nA#2 30 0 backup/db\nP")
		waiter.Take()
		h.Options.Access = hosttest.OfficeRules()
		h.Reload()
		time.Sleep(2 * session.HousekeepingInterval)
		holder.Send("A 30 try deploy")
		if got := waiter.Take(); !slices.Equal(got, []string{"E#1 A denied deploy"}) {
			t.Errorf("waiter: got %q, want one denial", got)
		}
		if got := holder.Take(); got[len(got)-1] != "E A denied deploy" {
			t.Errorf("holder: got %q, want a denial last", got)
		}
		if held, waiting := h.Count(); held != 2 || waiting != 1 {
			t.Errorf("got %d locks and %d waiters, want 2 and 1", held, waiting)
		}
		h.Options.Access = nil
		h.Reload()
		holder.Send("A 30 try free")
		if got := holder.Take(); len(got) != 1 || !strings.HasPrefix(got[0], "A ") {
			t.Errorf("without rules: got %q, want a grant", got)
		}
		h.Check()
	})
}

// A start can be slow, and the node has no rules until then.
func TestRulesApplyToConnectionsFromBeforeStart(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		h.Options.Access = hosttest.OfficeRules()
		known, unknown := h.ConnectAsync(), h.ConnectAsync()
		known.Write("H anna............ 1 " + hosttest.BackupToken + "\n")
		unknown.Write("H bert............ 1 nobody-has-this-access-token\n")
		time.Sleep(startTimeout)
		synctest.Wait()
		for _, c := range []*hosttest.AsyncCaller{known, unknown} {
			if got := c.Take(); len(got) != 1 || got[0] != "H lock/1 standby ? 0" {
				t.Errorf("before the start: got %q, want a standby's hello reply", got)
			}
		}
		known.Send("A#1 30 0 backup/db", "A#2 30 0 payroll")
		h.Start()
		synctest.Wait()
		got := known.Take()
		if len(got) != 2 || nodetest.TokenOf(t, got[0]) == "" || got[1] != "E#2 A denied payroll" {
			t.Errorf("after the start: got %q, want a grant and a denial", got)
		}
		if lock, _, _ := h.Node.Lock("backup/db"); lock.Holder.Identity != "backup" {
			t.Errorf("got holder %+v, want identity backup", lock.Holder)
		}
		if !unknown.IsDisconnected() {
			t.Error("the client with an unknown access token is still connected")
		}
	})
}

func TestRulesChangedDuringFailedHandoffApplyBeforeNextGrant(t *testing.T) {
	t.Parallel()
	for name, free := range map[string]func(holder *hosttest.AsyncCaller, release string){
		"the lease ends":      func(*hosttest.AsyncCaller, string) { time.Sleep(2 * time.Second) },
		"the holder releases": func(holder *hosttest.AsyncCaller, release string) { holder.Send(release) },
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			h := hosttest.PatientHost(t)
			standby := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0]
			holder := h.ConnectWithCertificate(hosttest.Certificate{Name: "backup"})
			release := holder.Acquire(t, "1", "backup/db")
			one, many := h.ConnectAsync().Send("A 30 0 backup/db"), h.ConnectAsync().Send(hosttest.Times(hosttest.ManyAcquires, "A 30 0 backup/db")...)
			allowed := h.ConnectWithCertificate(hosttest.Certificate{Name: "backup"}).Send("A 30 0 backup/db")

			h.BeginHandoff()
			h.Options.Access = hosttest.OfficeRules()
			h.Reload()
			free(holder, release)
			standby.Disconnect()

			one.Expect(t, "E A denied backup/db")
			many.Expect(t, hosttest.Times(hosttest.ManyAcquires, "E A denied backup/db")...)
			allowed.Send("P") // The standby may have taken over, so an expiry waits for a sign of life.
			time.Sleep(time.Second)
			if got := allowed.Take(); !slices.ContainsFunc(got, func(reply string) bool { return strings.HasPrefix(reply, "A ") }) {
				t.Errorf("got %q, want a grant for the allowed waiter", got)
			}
			if got := h.Node.Denials(); len(got) != 1 || got[0].Count != 1+hosttest.ManyAcquires {
				t.Errorf("got denials %+v, want %d of one kind", got, 1+hosttest.ManyAcquires)
			}
		})
	}
}

func TestRulesWithdrawnDuringFailedHandoffDenyNoWaiter(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		standby, holder := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0], h.ConnectAsync()
		release := holder.Acquire(t, "30", "k")
		waiter := h.ConnectAsync().Send("A 30 0 k")
		h.BeginHandoff()
		for _, rules := range []*access.Rules{hosttest.OfficeRules(), nil} {
			h.Options.Access = rules
			h.Reload()
		}
		standby.Disconnect()
		holder.Send(release)
		waiter.Expect(t, "A ")
	})
}

// The new active node knows clients only from their locks. Another identity that has learned a
// client ID and a tag may connect first.
func TestClientIDStaysBoundToIdentityAfterFailover(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.StartCluster(t, 2, func(o *replication.Options) { o.Access = hosttest.Teams() })
		connect := func(n *hosttest.ClusterNode, number int, identity string) *nodetest.Caller {
			c := n.Caller()
			if got := c.Call(fmt.Sprintf("H anna............ %d %s", number, hosttest.AccessToken(identity))); !strings.HasPrefix(got, "H lock/1 active ") {
				t.Fatalf("%s: got %q, want a hello reply", identity, got)
			}
			return c
		}
		token := nodetest.TokenOf(t, connect(nodes[0], 1, "team-a").Call("A#1 60 try k"))
		poll.Until(t, "the standby has the lock", func() bool { return nodes[1].Node.Status().Position.Index > 0 })
		nodes[0].Kill()
		hosttest.AwaitSettled(t, nodes[1])

		thief := connect(nodes[1], 5, "team-b")
		thief.Expect("A#1 60 try k", "T#1 k")
		thief.Expect("C 1 k", "C 1 k")
		connect(nodes[1], 2, "team-a").Expect("A#1 60 try k", "A#1 "+token+" k")
	})
}
