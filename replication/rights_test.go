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

// team returns a client that authenticates with its access token.
func team(name string, grants ...access.Grant) access.Client {
	return access.Client{Name: name, Tokens: []access.TokenHash{hashOf(tokenOfTeam(name))}, Grants: grants}
}

// shared grants right for the keys under shared/.
func shared(right access.Right) access.Grant {
	return access.Grant{Right: right, Key: "shared/", Prefix: true}
}

// twoTeams returns rules for the shared keys. Both teams may acquire them, janitor may release
// them, and onlooker may query them.
func twoTeams(everybody ...access.Grant) *access.Rules {
	return access.NewRules(everybody, []access.Client{
		team("team-a", shared(access.Acquire)), team("team-b", shared(access.Acquire)),
		team("janitor", shared(access.Release)), team("onlooker", shared(access.Query)),
	})
}

// lastClientID makes the client IDs of connectAs unique.
var lastClientID atomic.Uint64

// connectAs connects a new client of the given identity. The empty identity is anonymous.
func (h *host) connectAs(identity string) *caller {
	h.tb.Helper()
	p := h.connect()
	hello := fmt.Sprintf("H client%016d 1", lastClientID.Add(1))
	if identity != "" {
		hello += " " + tokenOfTeam(identity)
	}
	if got := p.call(hello); !strings.HasPrefix(got, "H lock/1 ") {
		h.tb.Fatalf("%q: got %q, want a hello reply", hello, got)
	}
	return p
}

func TestGuessedTokenDoesNotReleaseForeignLock(t *testing.T) {
	t.Parallel()
	h := hostWithRules(t, twoTeams())
	holder, other := h.connectAs("team-a"), h.connectAs("team-b")
	token := holder.acquire("60", "shared/db")
	for i := range 20 {
		other.acquire("60", fmt.Sprintf("shared/%d", i))
	}
	own := parseToken(t, other.acquire("60", "shared/own"))
	for guess := own; guess >= parseToken(t, token); guess-- {
		want := "E R taken shared/db"
		if guess == parseToken(t, token) {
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

// Every identity knows the token and may acquire the key.
func TestReleaseAndRenewRightsByIdentity(t *testing.T) {
	t.Parallel()
	all := []string{"team-a", "team-b", "janitor", "onlooker", ""}
	enders := map[string][]string{"team-a": {"team-a", "janitor"}, "janitor": {"janitor"}, "": all}
	h := hostWithRules(t, twoTeams(shared(access.Acquire)))
	for holder, may := range enders {
		for _, identity := range all {
			for _, request := range []string{"K %s 0.5 %s", "R %s %s"} {
				key := fmt.Sprintf("shared/%s, %s, %c", holder, identity, request[0])
				token := h.connectAs(holder).acquire("60", key)
				want := fmt.Sprintf("E %c denied %s", request[0], key)
				if slices.Contains(may, identity) {
					want = fmt.Sprintf("%c %s %s", request[0], token, key)
				}
				h.connectAs(identity).expect(fmt.Sprintf(request, token, key), want)
			}
		}
	}
}

// Queries and the status page reveal the token.
func TestQueryRightDoesNotAllowRelease(t *testing.T) {
	t.Parallel()
	h := hostWithRules(t, twoTeams(shared(access.Query)))
	holder := h.connectAs("team-a")
	token := holder.acquire("60", "shared/db")
	seen, _, _ := h.node.Lock("shared/db")
	for _, identity := range []string{"onlooker", ""} {
		onlooker := h.connectAs(identity)
		fields := strings.Fields(onlooker.call("Q shared/db"))
		if fields[1] != token || fmt.Sprint(seen.Token) != token {
			t.Fatalf("%q: got tokens %s and %d, want %s", identity, fields[1], seen.Token, token)
		}
		onlooker.expect("R "+token+" shared/db", "E R denied shared/db")
		onlooker.expect("K "+token+" 0.001 shared/db", "E K denied shared/db")
	}
	holder.expect("R "+token+" shared/db", "R "+token+" shared/db")
}

// Otherwise such a lock could only expire.
func TestLockOfRemovedIdentityIsReleasedByToken(t *testing.T) {
	t.Parallel()
	h := hostWithRules(t, twoTeams())
	token := h.connectAs("team-a").acquire("60", "shared/db")
	other := h.connectAs("team-b")
	other.expect("R "+token+" shared/db", "E R denied shared/db")
	h.options.Access = access.NewRules(nil, []access.Client{team("team-b", shared(access.Acquire))})
	h.node.Reconfigure(h.env())
	other.expect("R "+token+" shared/db", "R "+token+" shared/db")
}

// New locks belong to the identity. The client can still end its earlier locks and waiters.
func TestReloadAssignsIdentityToOpenConnections(t *testing.T) {
	t.Parallel()
	h := startedHost(t)
	a, b := h.connectAs("team-a"), h.connectAs("team-b")
	before, next := a.acquire("60", "shared/before"), b.acquire("60", "shared/next")
	a.send("A#7 60 60 shared/next")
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

// Housekeeping applies the new rules before the client's next request does.
func TestHousekeepingAssignsNewIdentity(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		a, b := h.connectAs("team-a"), h.connectAs("team-b")
		h.options.Access = twoTeams()
		h.node.Reconfigure(h.env())
		time.Sleep(2 * sweepInterval)
		token := a.acquire("60", "shared/db")
		b.expect("R "+token+" shared/db", "E R denied shared/db")
		if got := h.usage("team-a").Keys.Used; got != 1 {
			t.Errorf("got %d keys for team-a, want 1", got)
		}
	})
}

// This holds even if the rules still contain the old name.
func TestRenamedIdentityKeepsLocksOfItsConnection(t *testing.T) {
	t.Parallel()
	h := hostWithRules(t, twoTeams())
	a, b := h.connectAs("team-a"), h.connectAs("team-b")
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

// Under its new name it is a different client.
func TestRenamedIdentityLosesPlaceOnReconnect(t *testing.T) {
	t.Parallel()
	for _, renamed := range []bool{false, true} {
		h := hostWithRules(t, twoTeams())
		first, hello := h.connect(), "H a-client-of-team-a %d "+tokenOfTeam("team-a")
		first.call(fmt.Sprintf(hello, 1))
		holder, second := h.connectAs("team-b"), h.connectAs("team-b")
		token := holder.acquire("60", "shared/db")
		for _, p := range []*caller{first, second} {
			p.send("A#1 60 60 shared/db")
			p.expect("P", "P")
		}
		if renamed {
			a := team("team-a", shared(access.Acquire))
			a.Name = "team-a-eu"
			h.options.Access = access.NewRules(nil, []access.Client{a, team("team-b", shared(access.Acquire))})
			h.node.Reconfigure(h.env())
		}
		first.hangUp()
		eventually(t, "the waiter is disconnected", func() bool {
			_, queue, _ := h.node.Lock("shared/db")
			return queue[0].Away
		})
		again := h.connect()
		again.call(fmt.Sprintf(hello, 2))
		again.send("X 1", "A#1 60 60 shared/db")
		again.receive()
		again.expect("P", "P")
		holder.expect("R "+token+" shared/db", "R "+token+" shared/db")
		next := again
		if renamed {
			next = second
		}
		tokenOf(t, next.receive())
	}
}

func TestLockKeepsIdentityAcrossRestart(t *testing.T) {
	t.Parallel()
	h := hostWithRules(t, twoTeams())
	token := h.connectAs("team-a").acquire("60", "shared/db")
	if err := h.stop(); err != nil {
		t.Fatal(err)
	}
	h.start()
	h.connectAs("team-b").expect("R "+token+" shared/db", "E R denied shared/db")
	h.connectAs("").expect("K "+token+" 1 shared/db", "E K denied shared/db")
	h.connectAs("team-a").expect("R "+token+" shared/db", "R "+token+" shared/db")
}

// The release of an unknown lock applies once the lock is merged, but only if it came from the
// holder's identity or from one with the release right.
func TestEarlyReleaseOfRivalLockNeedsRight(t *testing.T) {
	t.Parallel()
	for identity, ends := range map[string]bool{"team-a": true, "janitor": true, "team-b": false} {
		t.Run(identity, func(t *testing.T) {
			t.Parallel()
			h := patientHost(t)
			h.options.Access = twoTeams()
			other := withPeer(t, h)
			held := grantedElsewhere(h)
			held.Key, held.Owner = []byte("shared/db"), &lockcore.Owner{Identity: "team-a"}
			h.connectAs(identity).expect(fmt.Sprintf("R %d shared/db", held.Token), "E R not-held shared/db")
			other.claimActive(t, h)
			other.send(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &held))
			if _, _, is := h.node.Lock("shared/db"); is == ends {
				t.Errorf("held = %t, want the opposite", is)
			}
		})
	}
}

// The other node did not know the holder, so it could not check the right itself.
func TestRivalTombstoneReleasesOnlyLocksOfItsIdentity(t *testing.T) {
	t.Parallel()
	h := patientHost(t)
	h.options.Access = twoTeams(shared(access.Acquire))
	other := withPeer(t, h)
	locks := map[string]uint64{}
	for _, identity := range []string{"team-a", "team-b", ""} {
		locks[identity] = parseToken(t, h.connectAs(identity).acquire("60", "shared/"+identity))
	}
	other.claimActive(t, h)
	var msg releasesMessage
	for identity, token := range locks {
		msg.Claimed = append(msg.Claimed, claimedLock{releasedLock{token, []byte("shared/" + identity)}, "team-b"})
	}
	other.send(t, oplog.AppendControl(nil, msg))
	for identity := range locks {
		if _, _, held := h.node.Lock("shared/" + identity); held != (identity == "team-a") {
			t.Errorf("lock of %q: held = %t, want the opposite", identity, held)
		}
	}
}

// The release arrives while the node that saved the lock is still down.
func TestEarlyReleaseOfSavedLockNeedsRight(t *testing.T) {
	t.Parallel()
	for identity, over := range map[string]bool{"team-a": true, "janitor": true, "team-b": false} {
		h := hostWithRules(t, twoTeams())
		h.node.beginRemembering(1, 1)
		h.connectAs(identity).expect("R 77 shared/db", "E R not-held shared/db")
		s := h.node.shardOf([]byte("shared/db"))
		s.mu.Lock()
		got := s.givenUp(&lockcore.Held{Key: []byte("shared/db"), Token: 77, Owner: &lockcore.Owner{Identity: "team-a"}})
		s.mu.Unlock()
		if got != over {
			t.Errorf("release by %q: lock dropped = %t, want the opposite", identity, got)
		}
	}
}

// Otherwise an acquire in flight could be granted on a connection that the client no longer reads.
func TestGiveUpReachesConnectionFromBeforeRules(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		before, after := h.connect(), h.connect()
		before.call("H client-of-team-a 1 " + tokenOfTeam("team-a"))
		h.options.Access = twoTeams()
		h.node.Reconfigure(h.env())
		time.Sleep(2 * sweepInterval)
		after.call("H client-of-team-a 2 " + tokenOfTeam("team-a"))
		after.expect("X 1", "X 1")
		if line, err := before.lines.ReadString('\n'); err != io.EOF {
			t.Errorf("old connection: got %q, %v; want EOF", line, err)
		}
		after.hangUp()
		time.Sleep(2 * clientMemory)
		h.node.clients.mu.Lock()
		defer h.node.clients.mu.Unlock()
		if n := len(h.node.clients.byName); n != 0 {
			t.Errorf("got %d remembered clients, want 0", n)
		}
	})
}
