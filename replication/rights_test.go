package replication

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/oplog"
)

// tokenOfTeam is the access token of an identity of these tests.
func tokenOfTeam(name string) string { return "the-access-token-of-" + name + "...." }

// team is a client that is known by its access token.
func team(name string, grants ...access.Grant) access.Client {
	return access.Client{Name: name, Tokens: []access.TokenHash{hashOf(tokenOfTeam(name))}, Grants: grants}
}

// shared is a right with the keys that several teams use.
func shared(right access.Right) access.Grant {
	return access.Grant{Right: right, Key: "shared/", Prefix: true}
}

// twoTeams may both acquire what is shared. The janitor may end the locks of others there, and
// an onlooker may see them.
func twoTeams(everybody ...access.Grant) *access.Rules {
	return access.NewRules(everybody, []access.Client{
		team("team-a", shared(access.Acquire)), team("team-b", shared(access.Acquire)),
		team("janitor", shared(access.Release)), team("onlooker", shared(access.Query)),
	})
}

// phones numbers the clients of these tests.
var phones atomic.Uint64

// phoneOf connects a client of this identity; "" is the anonymous one.
func (h *host) phoneOf(identity string) *phone {
	h.tb.Helper()
	p := h.phone()
	hello := fmt.Sprintf("H client%016d 1", phones.Add(1))
	if identity != "" {
		hello += " " + tokenOfTeam(identity)
	}
	if got := p.ask(hello); !strings.HasPrefix(got, "H lock/1 ") {
		h.tb.Fatalf("%q is answered by %q", hello, got)
	}
	return p
}

// TestATeamThatCountsThroughTokensEndsNoLockOfAnother: it comes upon the right one, and that
// is of no use.
func TestATeamThatCountsThroughTokensEndsNoLockOfAnother(t *testing.T) {
	t.Parallel()
	h := hostWithRules(t, twoTeams())
	holder, other := h.phoneOf("team-a"), h.phoneOf("team-b")
	token := holder.acquire("60", "shared/db")
	for i := range 20 {
		other.acquire("60", fmt.Sprintf("shared/%d", i))
	}
	own := number(t, other.acquire("60", "shared/own"))
	for guess := own; guess >= number(t, token); guess-- {
		want := "E R taken shared/db"
		if guess == number(t, token) {
			want = "E R denied shared/db"
		}
		other.expect(fmt.Sprintf("R %d shared/db", guess), want)
	}
	other.expect("K "+token+" 0.001 shared/db", "E K denied shared/db")
	holder.expect("K "+token+" 60 shared/db", "K "+token+" shared/db")
	if got := h.logs.FilterMessage("access denied").Len(); got != 2 {
		t.Errorf("%d denials are logged, want 2", got)
	}
	if got := h.node.Stats().Refused[wire.CodeDenied]; got != 2 {
		t.Errorf("%d denials are counted, want 2", got)
	}
	holder.expect("R "+token+" shared/db", "R "+token+" shared/db")
}

// TestWhoMayEndTheLocksOfWhom is the matrix of holders and of clients that know the token. All
// may acquire the key.
func TestWhoMayEndTheLocksOfWhom(t *testing.T) {
	t.Parallel()
	all := []string{"team-a", "team-b", "janitor", "onlooker", ""}
	enders := map[string][]string{"team-a": {"team-a", "janitor"}, "janitor": {"janitor"}, "": all}
	h := hostWithRules(t, twoTeams(shared(access.Acquire)))
	for holder, may := range enders {
		for _, identity := range all {
			for _, request := range []string{"K %s 0.5 %s", "R %s %s"} {
				key := fmt.Sprintf("shared/%s, %s, %c", holder, identity, request[0])
				token := h.phoneOf(holder).acquire("60", key)
				want := fmt.Sprintf("E %c denied %s", request[0], key)
				if slices.Contains(may, identity) {
					want = fmt.Sprintf("%c %s %s", request[0], token, key)
				}
				h.phoneOf(identity).expect(fmt.Sprintf(request, token, key), want)
			}
		}
	}
}

// TestWhoMayOnlyLookEndsNoLock although the answers to Q and the pages show its token.
func TestWhoMayOnlyLookEndsNoLock(t *testing.T) {
	t.Parallel()
	h := hostWithRules(t, twoTeams(shared(access.Query)))
	holder := h.phoneOf("team-a")
	token := holder.acquire("60", "shared/db")
	seen, _, _ := h.node.Lock("shared/db")
	for _, identity := range []string{"onlooker", ""} {
		onlooker := h.phoneOf(identity)
		fields := strings.Fields(onlooker.ask("Q shared/db"))
		if fields[1] != token || fmt.Sprint(seen.Token) != token {
			t.Fatalf("%q reads the token %s and %d, want %s", identity, fields[1], seen.Token, token)
		}
		onlooker.expect("R "+token+" shared/db", "E R denied shared/db")
		onlooker.expect("K "+token+" 0.001 shared/db", "E K denied shared/db")
	}
	holder.expect("R "+token+" shared/db", "R "+token+" shared/db")
}

// TestLocksOfAnIdentityThatTheRulesForgotAreEndedByTheTokenAgain: else they would last until
// their leases end.
func TestLocksOfAnIdentityThatTheRulesForgotAreEndedByTheTokenAgain(t *testing.T) {
	t.Parallel()
	h := hostWithRules(t, twoTeams())
	token := h.phoneOf("team-a").acquire("60", "shared/db")
	other := h.phoneOf("team-b")
	other.expect("R "+token+" shared/db", "E R denied shared/db")
	h.options.Access = access.NewRules(nil, []access.Client{team("team-b", shared(access.Acquire))})
	h.node.Reconfigure(h.env())
	other.expect("R "+token+" shared/db", "R "+token+" shared/db")
}

// TestAReloadGivesOpenConnectionsTheirIdentity: what they take from then on is theirs alone,
// and what they had or waited for before they can still end.
func TestAReloadGivesOpenConnectionsTheirIdentity(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	a, b := h.phoneOf("team-a"), h.phoneOf("team-b")
	before, next := a.acquire("60", "shared/before"), b.acquire("60", "shared/next")
	a.say("A#7 60 60 shared/next")
	a.expect("P", "P")
	h.options.Access = twoTeams()
	h.node.Reconfigure(h.env())
	after := a.acquire("60", "shared/after")
	b.expect("R "+after+" shared/after", "E R denied shared/after")
	a.expect("K "+after+" 60 shared/after", "K "+after+" shared/after")
	b.expect("K "+before+" 60 shared/before", "K "+before+" shared/before")
	a.expect("C#8 7 shared/next", "C#8 7 shared/next")
	b.expect("R "+next+" shared/next", "R "+next+" shared/next")
	if lock, _, held := h.node.Lock("shared/next"); held {
		t.Errorf("a cancelled acquire holds the key: %+v", lock)
	}
}

// TestAConnectionThatWasReviewedHasItsNewIdentity: the sweep looks at the new rules before the
// client asks for anything.
func TestAConnectionThatWasReviewedHasItsNewIdentity(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		a, b := h.phoneOf("team-a"), h.phoneOf("team-b")
		h.options.Access = twoTeams()
		h.node.Reconfigure(h.env())
		time.Sleep(2 * sweepInterval)
		token := a.acquire("60", "shared/db")
		b.expect("R "+token+" shared/db", "E R denied shared/db")
		if got := h.usage("team-a").Keys.Used; got != 1 {
			t.Errorf("team-a is counted %d keys, want 1", got)
		}
	})
}

// TestWhoIsCalledOtherwiseKeepsWhatItsConnectionTook also if the rules still have the old name.
func TestWhoIsCalledOtherwiseKeepsWhatItsConnectionTook(t *testing.T) {
	t.Parallel()
	h := hostWithRules(t, twoTeams())
	a, b := h.phoneOf("team-a"), h.phoneOf("team-b")
	token := a.acquire("60", "shared/db")
	renamed := team("team-a", shared(access.Acquire))
	renamed.Name = "team-a-eu"
	h.options.Access = access.NewRules(nil, []access.Client{
		renamed, team("team-b", shared(access.Acquire)), {Name: "team-a", Tokens: []access.TokenHash{hashOf("of the rest of team a")}},
	})
	h.node.Reconfigure(h.env())
	b.expect("R "+token+" shared/db", "E R denied shared/db")
	a.expect("K "+token+" 60 shared/db", "K "+token+" shared/db")
	a.expect("R "+token+" shared/db", "R "+token+" shared/db")
	h.check()
}

// TestWhoIsCalledOtherwiseStandsAnewIfItsConnectionBreaks: by its new name it is another client.
func TestWhoIsCalledOtherwiseStandsAnewIfItsConnectionBreaks(t *testing.T) {
	t.Parallel()
	for _, renamed := range []bool{false, true} {
		h := hostWithRules(t, twoTeams())
		first, hello := h.phone(), "H a-client-of-team-a %d "+tokenOfTeam("team-a")
		first.ask(fmt.Sprintf(hello, 1))
		holder, second := h.phoneOf("team-b"), h.phoneOf("team-b")
		token := holder.acquire("60", "shared/db")
		for _, p := range []*phone{first, second} {
			p.say("A#1 60 60 shared/db")
			p.expect("P", "P")
		}
		if renamed {
			a := team("team-a", shared(access.Acquire))
			a.Name = "team-a-eu"
			h.options.Access = access.NewRules(nil, []access.Client{a, team("team-b", shared(access.Acquire))})
			h.node.Reconfigure(h.env())
		}
		first.hangUp()
		eventually(t, "it is noticed", func() bool {
			_, queue, _ := h.node.Lock("shared/db")
			return queue[0].Away
		})
		again := h.phone()
		again.ask(fmt.Sprintf(hello, 2))
		again.say("X 1", "A#1 60 60 shared/db")
		again.hear()
		again.expect("P", "P")
		holder.expect("R "+token+" shared/db", "R "+token+" shared/db")
		next := again
		if renamed {
			next = second
		}
		tokenOf(t, next.hear())
	}
}

// TestALockBelongsToItsIdentityAfterARestart: the state file has it.
func TestALockBelongsToItsIdentityAfterARestart(t *testing.T) {
	t.Parallel()
	h := hostWithRules(t, twoTeams())
	token := h.phoneOf("team-a").acquire("60", "shared/db")
	if err := h.stop(); err != nil {
		t.Fatal(err)
	}
	h.start()
	h.phoneOf("team-b").expect("R "+token+" shared/db", "E R denied shared/db")
	h.phoneOf("").expect("K "+token+" 1 shared/db", "E K denied shared/db")
	h.phoneOf("team-a").expect("R "+token+" shared/db", "R "+token+" shared/db")
}

// TestALockOfAnotherNodeIsNotEndedBeforeItIsKnown: a release of a lock that this node does not
// know counts once it hears of it, but only if it is the holder's, or one with the right.
func TestALockOfAnotherNodeIsNotEndedBeforeItIsKnown(t *testing.T) {
	t.Parallel()
	for identity, ends := range map[string]bool{"team-a": true, "janitor": true, "team-b": false} {
		t.Run(identity, func(t *testing.T) {
			t.Parallel()
			h := patientHost(t)
			h.options.Access = twoTeams()
			other := withPeer(t, h)
			held := grantedElsewhere(h)
			held.Key, held.Owner = []byte("shared/db"), &lockcore.Owner{Identity: "team-a"}
			h.phoneOf(identity).expect(fmt.Sprintf("R %d shared/db", held.Token), "E R not-held shared/db")
			other.reigns(t, h)
			other.says(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &held))
			if _, _, is := h.node.Lock("shared/db"); is == ends {
				t.Errorf("the lock of the other node is held: %t", is)
			}
		})
	}
}

// TestAClaimFromAnotherNodeEndsOnlyTheLocksOfItsIdentity: that one did not know the holder.
func TestAClaimFromAnotherNodeEndsOnlyTheLocksOfItsIdentity(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	h.options.Access = twoTeams(shared(access.Acquire))
	other := withPeer(t, h)
	locks := map[string]uint64{}
	for _, identity := range []string{"team-a", "team-b", ""} {
		locks[identity] = number(t, h.phoneOf(identity).acquire("60", "shared/"+identity))
	}
	other.reigns(t, h)
	var msg releasesMessage
	for identity, token := range locks {
		msg.Claimed = append(msg.Claimed, claimedLock{releasedLock{token, []byte("shared/" + identity)}, "team-b"})
	}
	other.says(t, oplog.AppendControl(nil, msg))
	for identity := range locks {
		if _, _, held := h.node.Lock("shared/" + identity); held != (identity == "team-a") {
			t.Errorf("the lock of %q is held: %t", identity, held)
		}
	}
}

// TestAStrangerDoesNotKeepAStoredLockFromComingBack by a release of it while its node is away.
func TestAStrangerDoesNotKeepAStoredLockFromComingBack(t *testing.T) {
	t.Parallel()
	for identity, over := range map[string]bool{"team-a": true, "janitor": true, "team-b": false} {
		h := hostWithRules(t, twoTeams())
		h.node.beginRemembering(1, 1)
		h.phoneOf(identity).expect("R 77 shared/db", "E R not-held shared/db")
		s := h.node.shardOf([]byte("shared/db"))
		s.mu.Lock()
		got := s.givenUp(&lockcore.Held{Key: []byte("shared/db"), Token: 77, Owner: &lockcore.Owner{Identity: "team-a"}})
		s.mu.Unlock()
		if got != over {
			t.Errorf("after a release by %q the lock is over: %t", identity, got)
		}
	}
}

// TestAClientCanGiveUpAConnectionFromBeforeItHadAName: what is under way on it must not be granted
// to a client that hears of nothing there.
func TestAClientCanGiveUpAConnectionFromBeforeItHadAName(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		before, after := h.phone(), h.phone()
		before.ask("H client-of-team-a 1 " + tokenOfTeam("team-a"))
		h.options.Access = twoTeams()
		h.node.Reconfigure(h.env())
		time.Sleep(2 * sweepInterval)
		after.ask("H client-of-team-a 2 " + tokenOfTeam("team-a"))
		after.expect("X 1", "X 1")
		if line, err := before.lines.ReadString('\n'); err != io.EOF {
			t.Errorf("the connection that was given up hears %q (%v)", line, err)
		}
		after.hangUp()
		time.Sleep(2 * clientMemory)
		h.node.clients.mu.Lock()
		defer h.node.clients.mu.Unlock()
		if n := len(h.node.clients.byName); n != 0 {
			t.Errorf("%d clients are remembered", n)
		}
	})
}
