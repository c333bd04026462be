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

// The access tokens of these tests.
const (
	backupToken  = "the-access-token-of-backup"
	janitorToken = "the-access-token-of-janitor"
)

func hashOf(token string) [sha256.Size]byte { return sha256.Sum256([]byte(token)) }

// officeRules let backup take and give back what begins with backup/, the janitor look
// and give back everywhere, and everybody look at what is public.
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

// hostWithRules returns a machine whose node serves by these rules.
func hostWithRules(tb testing.TB, rules *access.Rules) *host {
	h := newHost(tb)
	h.options.Access = rules
	h.start()
	return h
}

// certificate is one of the common name, valid until then.
type certificate struct {
	name  string
	until time.Time
}

func (c certificate) Has(f access.Field) bool {
	return f == access.Field{Name: "subject.common_name", Value: c.name}
}

func (c certificate) Expires() time.Time { return c.until }

// certified is a connection whose client has shown a certificate.
type certified struct {
	halfCloser
	certificate certificate
}

func (c certified) ClientCertificate() access.Certificate { return c.certificate }

func (h *host) dialWith(c certificate) *caller {
	client, server := newPipe()
	h.serve(certified{server, c})
	return h.call(client)
}

func TestOnlyWhatIsGrantedIsDone(t *testing.T) {
	t.Parallel()
	h := hostWithRules(t, officeRules())
	backup, janitor, nobody := h.phone(), h.phone(), h.phone()
	backup.ask("H anna............ 1 " + backupToken)
	janitor.ask("H bert............ 1 " + janitorToken)
	token := backup.acquire("30", "backup/db")
	denied := []struct {
		who   *phone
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
		t.Errorf("%d requests were denied, %d are counted", count, got)
	}
	nobody.expect("Q public/x", "Q 0 0 0 public/x")
	nobody.expect("P", "P")
	backup.expect("K "+token+" 30 backup/db", "K "+token+" backup/db")
	backup.expect("C 7 elsewhere", "C 7 elsewhere")
	if got := janitor.ask("Q backup/db"); !strings.HasPrefix(got, "Q "+token+" ") {
		t.Errorf("the janitor's query is answered by %q", got)
	}
	janitor.expect("R "+token+" backup/db", "R "+token+" backup/db")
	entries := h.logs.FilterMessage("access denied").All()
	if uint64(len(entries)) != count {
		t.Fatalf("%d lines are logged", len(entries))
	}
	if fields := entries[0].ContextMap(); fields["identity"] != "backup" || fields["key"] != "backup" || fields["op"] != "A" {
		t.Errorf("the log says %v", fields)
	}
}

func TestAnAccessTokenThatIsNotKnownIsDenied(t *testing.T) {
	t.Parallel()
	h := hostWithRules(t, officeRules())
	p := h.phone()
	p.expect("H anna............ 1 "+backupToken+"?", "E H denied -")
	p.expect("Q public/x", "E Q need-hello public/x")
	p.expect("P", "P")
	if got := p.ask("H anna............ 1 " + backupToken); !strings.HasPrefix(got, "H lock/1 active ") {
		t.Errorf("the right token is answered by %q", got)
	}
	p.acquire("30", "backup/db")
}

// TestWithoutRulesAnyAccessTokenIsTaken: so a client may have one before there are rules.
func TestWithoutRulesAnyAccessTokenIsTaken(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	p := h.phone()
	p.ask("H anna............ 1 " + backupToken)
	p.acquire("30", "k")
}

// TestNobodyCanUseTheIDOfAnotherIdentity: neither to give up its connections nor to get
// its tokens.
func TestNobodyCanUseTheIDOfAnotherIdentity(t *testing.T) {
	t.Parallel()
	rules := access.NewRules([]access.Grant{{Right: access.Acquire, Prefix: true}}, []access.Client{
		{Name: "backup", Tokens: [][sha256.Size]byte{hashOf(backupToken)}},
		{Name: "janitor", Tokens: [][sha256.Size]byte{hashOf(janitorToken)}},
	})
	h := hostWithRules(t, rules)
	anna := h.phone()
	anna.ask("H anna............ 7 " + backupToken)
	token := strings.Fields(anna.ask("A#1 30 try k"))[1]
	for _, hello := range []string{"H anna............ 8 " + janitorToken, "H anna............ 8"} {
		thief := h.phone()
		thief.ask(hello)
		thief.expect("A#1 30 try k", "T#1 k")
		thief.expect("C 1 k", "C 1 k")
		thief.expect("X 7", "X 7")
	}
	anna.expect("K "+token+" 30 k", "K "+token+" k")
	again := h.phone()
	again.ask("H anna............ 8 " + backupToken)
	again.expect("A#1 30 try k", "A#1 "+token+" k")
}

// TestNewRulesCountForConnectionsThatAreOpen: also for what waits already.
func TestNewRulesCountForConnectionsThatAreOpen(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		holder, waiter := h.dial(), h.dial()
		holder.send("A 3600 try deploy\nA 3600 try backup/db\n")
		synctest.Wait()
		waiter.send("H anna............ 1 " + backupToken + "\nA#1 30 0 deploy\nA#2 30 0 backup/db\nP\n")
		synctest.Wait()
		waiter.take()
		h.options.Access = officeRules()
		h.node.Reconfigure(h.env())
		time.Sleep(2 * sweepInterval)
		holder.send("A 30 try deploy\n")
		synctest.Wait()
		if got := waiter.take(); !slices.Equal(got, []string{"E#1 A denied deploy"}) {
			t.Errorf("who waits is told %q", got)
		}
		if got := holder.take(); got[len(got)-1] != "E A denied deploy" {
			t.Errorf("who is connected is told %q", got)
		}
		if held, waiting := h.count(); held != 2 || waiting != 1 {
			t.Errorf("%d are held and %d wait, want 2 and 1", held, waiting)
		}
		h.options.Access = nil
		h.node.Reconfigure(h.env())
		holder.send("A 30 try free\n")
		synctest.Wait()
		if got := holder.take(); len(got) != 1 || !strings.HasPrefix(got[0], "A ") {
			t.Errorf("without rules again the answer is %q", got)
		}
		h.check()
	})
}

// TestWhoHasWaitedIsLookedAtOnceWhereNothingIsDecided: a standby has many connections
// that waited while it was active.
func TestWhoHasWaitedIsLookedAtOnceWhereNothingIsDecided(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		c := h.dial()
		c.send("A 60 0 k\nA 60 1 k\n")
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

// A start can take long, and connections of before it have no rules to be judged by.
func TestRulesCountForWhoHasConnectedBeforeThem(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := newHost(t)
		h.options.Access = officeRules()
		known, unknown := h.dial(), h.dial()
		known.send("H anna............ 1 " + backupToken + "\n")
		unknown.send("H bert............ 1 nobody-has-this-access-token\n")
		time.Sleep(startPatience)
		synctest.Wait()
		for _, c := range []*caller{known, unknown} {
			if got := c.take(); len(got) != 1 || got[0] != "H lock/1 standby ? 0" {
				t.Errorf("before the start the client reads %q", got)
			}
		}
		known.send("A#1 30 0 backup/db\nA#2 30 0 payroll\n")
		synctest.Wait()
		h.start()
		synctest.Wait()
		got := known.take()
		if len(got) != 2 || tokenOf(t, got[0]) == "" || got[1] != "E#2 A denied payroll" {
			t.Errorf("after the start the client reads %q", got)
		}
		if lock, _, _ := h.node.Lock("backup/db"); lock.Holder.Identity != "backup" {
			t.Errorf("the holder is %+v", lock.Holder)
		}
		if !unknown.isCut() {
			t.Error("a client whose access token is not known is still connected")
		}
	})
}

func TestRulesThatChangeDuringAFailedHandoffApplyBeforeTheNextGrant(t *testing.T) {
	t.Parallel()
	for name, free := range map[string]func(holder *caller, release string){
		"the lease ends":      func(*caller, string) { time.Sleep(2 * time.Second) },
		"the holder releases": func(holder *caller, release string) { holder.tell(release) },
	} {
		bubbleRun(t, name, func(t *testing.T) {
			h := patientHost(t)
			standby := withStandbys(t, h, there)[0]
			holder := h.dialWith(certificate{name: "backup"})
			release := holder.acquire(t, "1", "backup/db")
			one, many := h.dial().tell("A 30 0 backup/db"), h.dial().tell(times(manyAcquires, "A 30 0 backup/db")...)
			allowed := h.dialWith(certificate{name: "backup"}).tell("A 30 0 backup/db")

			h.beginHandoff()
			h.options.Access = officeRules()
			h.node.Reconfigure(h.env())
			free(holder, release)
			standby.disconnects()

			one.expect(t, "E A denied backup/db")
			many.expect(t, times(manyAcquires, "E A denied backup/db")...)
			allowed.expect(t, "A ")
			if got := h.node.Denials(); len(got) != 1 || got[0].Count != 1+manyAcquires {
				t.Errorf("the denials are %+v, want %d of one kind", got, 1+manyAcquires)
			}
		})
	}
}

func TestRulesThatAreWithdrawnDuringAFailedHandoffDenyNoWaiter(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		standby, holder := withStandbys(t, h, there)[0], h.dial()
		release := holder.acquire(t, "30", "k")
		waiter := h.dial().tell("A 30 0 k")
		h.beginHandoff()
		for _, rules := range []*access.Rules{officeRules(), nil} {
			h.options.Access = rules
			h.node.Reconfigure(h.env())
		}
		standby.disconnects()
		holder.tell(release)
		waiter.expect(t, "A ")
	})
}
