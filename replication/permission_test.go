package replication

import (
	"crypto/sha256"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/access"
)

const (
	backupToken  = "the-access-token-of-backup"
	janitorToken = "the-access-token-of-janitor"
)

func hashOf(token string) [sha256.Size]byte { return sha256.Sum256([]byte(token)) }

// officeRules lets backup acquire keys under backup/, janitor query and release every key, and any
// client query keys under public/.
func officeRules() *access.Rules {
	everywhere := access.Grant{Right: access.Release | access.Query, Prefix: true}
	return access.NewRules(
		[]access.Grant{{Right: access.Query, Key: "public/", Prefix: true}},
		[]access.Client{
			{
				Name: "backup", Tokens: [][sha256.Size]byte{hashOf(backupToken)},
				Certificates: []access.Field{{Name: "subject.common_name", Value: "backup"}},
				Grants:       []access.Grant{{Right: access.Acquire, Key: "backup/", Prefix: true}},
			},
			{Name: "janitor", Tokens: [][sha256.Size]byte{hashOf(janitorToken)}, Grants: []access.Grant{everywhere}},
		})
}

// hostWithRules starts a node with the given access rules.
func hostWithRules(tb testing.TB, rules *access.Rules) *host {
	h := newHost(tb)
	h.options.Access = rules
	h.start()
	return h
}

// certificate is a client certificate with a common name and an expiry.
type certificate struct {
	name  string
	until time.Time
}

func (c certificate) Has(f access.Field) bool {
	return f == access.Field{Name: "subject.common_name", Value: c.name}
}

func (c certificate) Expires() time.Time { return c.until }

// certified is a connection with a client certificate.
type certified struct {
	halfCloser
	certificate certificate
}

func (c certified) ClientCertificate() access.Certificate { return c.certificate }

func (h *host) connectWithCertificate(c certificate) *asyncCaller {
	client, server := newPipe()
	h.serve(certified{server, c})
	return h.newAsyncCaller(client)
}

func TestRequestsWithoutRightAreDenied(t *testing.T) {
	t.Parallel()
	h := hostWithRules(t, officeRules())
	backup, janitor, nobody := h.connect(), h.connect(), h.connect()
	backup.call("H anna............ 1 " + backupToken)
	janitor.call("H bert............ 1 " + janitorToken)
	token := backup.acquire("30", "backup/db")
	denied := []struct {
		who   *caller
		lines []string
	}{
		{backup, []string{"A 30 0 backup", "A 30 try public/x", "A 30 try deploy", "Q backup/db"}},
		{janitor, []string{"A 30 try backup/db", "A 30 0 x"}},
		{nobody, []string{"A 30 try backup/db", "R " + token + " backup/db", "K " + token + " 0.001 backup/db", "Q backup/db", "Q public"}},
	}
	count := uint64(0)
	for _, d := range denied {
		for _, line := range d.lines {
			key := line[strings.LastIndexByte(line, ' ')+1:]
			d.who.expect(line, "E "+line[:1]+" denied "+key)
			count++
		}
	}
	if got := h.node.Stats().Refused[wire.CodeDenied]; got != count {
		t.Errorf("%d requests were denied, but %d were counted", count, got)
	}
	nobody.expect("Q public/x", "Q 0 0 0 public/x")
	nobody.expect("P", "P")
	backup.expect("K "+token+" 30 backup/db", "K "+token+" backup/db")
	backup.expect("C 7 elsewhere", "C 7 elsewhere")
	if got := janitor.call("Q backup/db"); !strings.HasPrefix(got, "Q "+token+" ") {
		t.Errorf("janitor's query: got %q, want the holder's token", got)
	}
	janitor.expect("R "+token+" backup/db", "R "+token+" backup/db")
	entries := h.logs.FilterMessage("access denied").All()
	if uint64(len(entries)) != count {
		t.Fatalf("got %d log lines, want one per denial", len(entries))
	}
	if fields := entries[0].ContextMap(); fields["identity"] != "backup" || fields["key"] != "backup" || fields["op"] != "A" {
		t.Errorf("got fields %v, want the identity, key and op of the first denial", fields)
	}
}

func TestUnknownAccessTokenIsDenied(t *testing.T) {
	t.Parallel()
	h := hostWithRules(t, officeRules())
	p := h.connect()
	p.expect("H anna............ 1 "+backupToken+"?", "E H denied -")
	p.expect("Q public/x", "E Q need-hello public/x")
	p.expect("P", "P")
	if got := p.call("H anna............ 1 " + backupToken); !strings.HasPrefix(got, "H lock/1 active ") {
		t.Errorf("valid token: got %q, want a hello reply", got)
	}
	p.acquire("30", "backup/db")
}

// Clients can therefore get their tokens before the rules are introduced.
func TestAnyAccessTokenIsAcceptedWithoutRules(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	p := h.connect()
	p.call("H anna............ 1 " + backupToken)
	p.acquire("30", "k")
}

// Another identity with the same client ID can neither give up the client's connections nor learn
// its tokens.
func TestClientIDIsScopedToIdentity(t *testing.T) {
	t.Parallel()
	rules := access.NewRules([]access.Grant{{Right: access.Acquire, Prefix: true}}, []access.Client{
		{Name: "backup", Tokens: [][sha256.Size]byte{hashOf(backupToken)}},
		{Name: "janitor", Tokens: [][sha256.Size]byte{hashOf(janitorToken)}},
	})
	h := hostWithRules(t, rules)
	anna := h.connect()
	anna.call("H anna............ 7 " + backupToken)
	token := strings.Fields(anna.call("A#1 30 try k"))[1]
	for _, hello := range []string{"H anna............ 8 " + janitorToken, "H anna............ 8"} {
		thief := h.connect()
		thief.call(hello)
		thief.expect("A#1 30 try k", "T#1 k")
		thief.expect("C 1 k", "C 1 k")
		thief.expect("X 7", "X 7")
	}
	anna.expect("K "+token+" 30 k", "K "+token+" k")
	again := h.connect()
	again.call("H anna............ 8 " + backupToken)
	again.expect("A#1 30 try k", "A#1 "+token+" k")
}

func TestNewRulesApplyToOpenConnectionsAndWaiters(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		holder, waiter := h.connectAsync(), h.connectAsync()
		holder.write("A 3600 try deploy\nA 3600 try backup/db\n")
		synctest.Wait()
		waiter.write("H anna............ 1 " + backupToken + "\nA#1 30 0 deploy\nA#2 30 0 backup/db\nP\n")
		synctest.Wait()
		waiter.take()
		h.options.Access = officeRules()
		h.node.Reconfigure(h.env())
		time.Sleep(2 * sweepInterval)
		holder.write("A 30 try deploy\n")
		synctest.Wait()
		if got := waiter.take(); !slices.Equal(got, []string{"E#1 A denied deploy"}) {
			t.Errorf("waiter: got %q, want one denial", got)
		}
		if got := holder.take(); got[len(got)-1] != "E A denied deploy" {
			t.Errorf("holder: got %q, want a denial last", got)
		}
		if held, waiting := h.count(); held != 2 || waiting != 1 {
			t.Errorf("got %d locks and %d waiters, want 2 and 1", held, waiting)
		}
		h.options.Access = nil
		h.node.Reconfigure(h.env())
		holder.write("A 30 try free\n")
		synctest.Wait()
		if got := holder.take(); len(got) != 1 || !strings.HasPrefix(got[0], "A ") {
			t.Errorf("without rules: got %q, want a grant", got)
		}
		h.check()
	})
}

// A standby may have many connections that had waiters while it was active.
func TestInactiveNodeReviewsFormerWaiterOnce(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		c := h.connectAsync()
		c.write("A 60 0 k\nA 60 1 k\n")
		time.Sleep(2 * time.Second)
		h.node.stopShards()
		h.options.Access = officeRules()
		h.node.Reconfigure(h.env())
		time.Sleep(2 * sweepInterval)
		synctest.Wait()
		for _, c := range h.node.conns.list() {
			if !c.waited || c.permission.reviewed != h.options.Access {
				t.Errorf("waited: %t, and is looked at every second", c.waited)
			}
		}
	})
}

// A start can be slow, and the node has no rules until then.
func TestRulesApplyToConnectionsFromBeforeStart(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := newHost(t)
		h.options.Access = officeRules()
		known, unknown := h.connectAsync(), h.connectAsync()
		known.write("H anna............ 1 " + backupToken + "\n")
		unknown.write("H bert............ 1 nobody-has-this-access-token\n")
		time.Sleep(startPatience)
		synctest.Wait()
		for _, c := range []*asyncCaller{known, unknown} {
			if got := c.take(); len(got) != 1 || got[0] != "H lock/1 standby ? 0" {
				t.Errorf("before the start: got %q, want a standby's hello reply", got)
			}
		}
		known.write("A#1 30 0 backup/db\nA#2 30 0 payroll\n")
		synctest.Wait()
		h.start()
		synctest.Wait()
		got := known.take()
		if len(got) != 2 || tokenOf(t, got[0]) == "" || got[1] != "E#2 A denied payroll" {
			t.Errorf("after the start: got %q, want a grant and a denial", got)
		}
		if lock, _, _ := h.node.Lock("backup/db"); lock.Holder.Identity != "backup" {
			t.Errorf("got holder %+v, want identity backup", lock.Holder)
		}
		if !unknown.isDisconnected() {
			t.Error("the client with an unknown access token is still connected")
		}
	})
}

func TestRulesChangedDuringFailedHandoffApplyBeforeNextGrant(t *testing.T) {
	t.Parallel()
	for name, free := range map[string]func(holder *asyncCaller, release string){
		"the lease ends":      func(*asyncCaller, string) { time.Sleep(2 * time.Second) },
		"the holder releases": func(holder *asyncCaller, release string) { holder.send(release) },
	} {
		bubbleRun(t, name, func(t *testing.T) {
			h := patientHost(t)
			standby := withStandbys(t, h, peerAddr)[0]
			holder := h.connectWithCertificate(certificate{name: "backup"})
			release := holder.acquire(t, "1", "backup/db")
			one, many := h.connectAsync().send("A 30 0 backup/db"), h.connectAsync().send(times(manyAcquires, "A 30 0 backup/db")...)
			allowed := h.connectWithCertificate(certificate{name: "backup"}).send("A 30 0 backup/db")

			h.beginHandoff()
			h.options.Access = officeRules()
			h.node.Reconfigure(h.env())
			free(holder, release)
			standby.disconnect()

			one.expect(t, "E A denied backup/db")
			many.expect(t, times(manyAcquires, "E A denied backup/db")...)
			allowed.expect(t, "A ")
			if got := h.node.Denials(); len(got) != 1 || got[0].Count != 1+manyAcquires {
				t.Errorf("got denials %+v, want %d of one kind", got, 1+manyAcquires)
			}
		})
	}
}

func TestRulesWithdrawnDuringFailedHandoffDenyNoWaiter(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		standby, holder := withStandbys(t, h, peerAddr)[0], h.connectAsync()
		release := holder.acquire(t, "30", "k")
		waiter := h.connectAsync().send("A 30 0 k")
		h.beginHandoff()
		for _, rules := range []*access.Rules{officeRules(), nil} {
			h.options.Access = rules
			h.node.Reconfigure(h.env())
		}
		standby.disconnect()
		holder.send(release)
		waiter.expect(t, "A ")
	})
}
