package session_test

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/priority/reconcile"
	"github.com/caddylock/caddylock/replication/internal/session"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// shared grants right for the keys under shared/.
func shared(right access.Right) access.Grant {
	return access.Grant{Right: right, Key: "shared/", Prefix: true}
}

// twoTeams returns rules for the shared keys. Both teams may acquire them, janitor may release
// them, and onlooker may query them.
func twoTeams(global ...access.Grant) *access.Rules {
	return access.NewRules(global, []access.Client{
		hosttest.Team("team-a", shared(access.Acquire)), hosttest.Team("team-b", shared(access.Acquire)),
		hosttest.Team("janitor", shared(access.Release)), hosttest.Team("onlooker", shared(access.Query)),
	})
}

func TestGuessedTokenDoesNotReleaseForeignLock(t *testing.T) {
	t.Parallel()
	h := hosttest.HostWithRules(t, twoTeams())
	holder, other := h.ConnectAs("team-a"), h.ConnectAs("team-b")
	token := holder.Acquire("60", "shared/db")
	for i := range 20 {
		other.Acquire("60", fmt.Sprintf("shared/%d", i))
	}
	own := nodetest.ParseToken(t, other.Acquire("60", "shared/own"))
	for guess := own; guess >= nodetest.ParseToken(t, token); guess-- {
		want := "E R taken shared/db"
		if guess == nodetest.ParseToken(t, token) {
			want = "E R denied shared/db"
		}
		other.Expect(fmt.Sprintf("R %d shared/db", guess), want)
	}
	other.Expect("K "+token+" 0.001 shared/db", "E K denied shared/db")
	holder.Expect("K "+token+" 60 shared/db", "K "+token+" shared/db")
	if got := h.Logs.FilterMessage("access denied").Len(); got != 2 {
		t.Errorf("%d denials are logged, want 2", got)
	}
	if got := h.Node.Stats().Refused[wire.CodeDenied]; got != 2 {
		t.Errorf("%d denials are counted, want 2", got)
	}
	holder.Expect("R "+token+" shared/db", "R "+token+" shared/db")
}

// Every identity knows the token and may acquire the key.
func TestReleaseAndRenewRightsByIdentity(t *testing.T) {
	t.Parallel()
	all := []string{"team-a", "team-b", "janitor", "onlooker", ""}
	enders := map[string][]string{"team-a": {"team-a", "janitor"}, "janitor": {"janitor"}, "": all}
	h := hosttest.HostWithRules(t, twoTeams(shared(access.Acquire)))
	for holder, may := range enders {
		for _, identity := range all {
			for _, request := range []string{"K %s 0.5 %s", "R %s %s"} {
				key := fmt.Sprintf("shared/%s, %s, %c", holder, identity, request[0])
				token := h.ConnectAs(holder).Acquire("60", key)
				want := fmt.Sprintf("E %c denied %s", request[0], key)
				if slices.Contains(may, identity) {
					want = fmt.Sprintf("%c %s %s", request[0], token, key)
				}
				h.ConnectAs(identity).Expect(fmt.Sprintf(request, token, key), want)
			}
		}
	}
}

// Queries and the status page reveal the token.
func TestQueryRightDoesNotAllowRelease(t *testing.T) {
	t.Parallel()
	h := hosttest.HostWithRules(t, twoTeams(shared(access.Query)))
	holder := h.ConnectAs("team-a")
	token := holder.Acquire("60", "shared/db")
	seen, _, _ := h.Node.Lock("shared/db")
	for _, identity := range []string{"onlooker", ""} {
		onlooker := h.ConnectAs(identity)
		fields := strings.Fields(onlooker.Call("Q shared/db"))
		if fields[1] != token || fmt.Sprint(seen.Token) != token {
			t.Fatalf("%q: got tokens %s and %d, want %s", identity, fields[1], seen.Token, token)
		}
		onlooker.Expect("R "+token+" shared/db", "E R denied shared/db")
		onlooker.Expect("K "+token+" 0.001 shared/db", "E K denied shared/db")
	}
	holder.Expect("R "+token+" shared/db", "R "+token+" shared/db")
}

// Otherwise such a lock could only expire.
func TestLockOfRemovedIdentityIsReleasedByToken(t *testing.T) {
	t.Parallel()
	h := hosttest.HostWithRules(t, twoTeams())
	token := h.ConnectAs("team-a").Acquire("60", "shared/db")
	other := h.ConnectAs("team-b")
	other.Expect("R "+token+" shared/db", "E R denied shared/db")
	h.Options.Access = access.NewRules(nil, []access.Client{hosttest.Team("team-b", shared(access.Acquire))})
	h.Reload()
	other.Expect("R "+token+" shared/db", "R "+token+" shared/db")
}

// New locks belong to the identity. The client can still end its earlier locks and waiters.
func TestReloadAssignsIdentityToOpenConnections(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	a, b := h.ConnectAs("team-a"), h.ConnectAs("team-b")
	before, next := a.Acquire("60", "shared/before"), b.Acquire("60", "shared/next")
	a.Send("A#7 60 60 shared/next")
	a.Expect("P", "P")
	h.Options.Access = twoTeams()
	h.Reload()
	after := a.Acquire("60", "shared/after")
	b.Expect("R "+after+" shared/after", "E R denied shared/after")
	a.Expect("K "+after+" 60 shared/after", "K "+after+" shared/after")
	b.Expect("K "+before+" 60 shared/before", "K "+before+" shared/before")
	a.Expect("C#8 7 shared/next", "C#8 7 shared/next")
	b.Expect("R "+next+" shared/next", "R "+next+" shared/next")
	if lock, _, held := h.Node.Lock("shared/next"); held {
		t.Errorf("a cancelled acquire holds the key: %+v", lock)
	}
}

// Housekeeping applies the new rules before the client's next request does.
func TestHousekeepingAssignsNewIdentity(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		a, b := h.ConnectAs("team-a"), h.ConnectAs("team-b")
		h.Options.Access = twoTeams()
		h.Reload()
		time.Sleep(2 * session.HousekeepingInterval)
		token := a.Acquire("60", "shared/db")
		b.Expect("R "+token+" shared/db", "E R denied shared/db")
		if got := h.Usage("team-a").Keys.Used; got != 1 {
			t.Errorf("got %d keys for team-a, want 1", got)
		}
	})
}

// This holds even if the rules still contain the old name.
func TestRenamedIdentityKeepsLocksOfItsConnection(t *testing.T) {
	t.Parallel()
	h := hosttest.HostWithRules(t, twoTeams())
	a, b := h.ConnectAs("team-a"), h.ConnectAs("team-b")
	token := a.Acquire("60", "shared/db")
	renamed := hosttest.Team("team-a", shared(access.Acquire))
	renamed.Name = "team-a-eu"
	h.Options.Access = access.NewRules(nil, []access.Client{
		renamed, hosttest.Team("team-b", shared(access.Acquire)), {Name: "team-a", Tokens: []access.TokenHash{hosttest.HashOf("of the rest of team a")}},
	})
	h.Reload()
	b.Expect("R "+token+" shared/db", "E R denied shared/db")
	a.Expect("K "+token+" 60 shared/db", "K "+token+" shared/db")
	a.Expect("R "+token+" shared/db", "R "+token+" shared/db")
	h.Check()
}

// Under its new name it is a different client.
func TestRenamedIdentityLosesPlaceOnReconnect(t *testing.T) {
	t.Parallel()
	for _, renamed := range []bool{false, true} {
		h := hosttest.HostWithRules(t, twoTeams())
		first, hello := h.Connect(), "H a-client-of-team-a %d "+hosttest.AccessToken("team-a")
		first.Call(fmt.Sprintf(hello, 1))
		holder, second := h.ConnectAs("team-b"), h.ConnectAs("team-b")
		token := holder.Acquire("60", "shared/db")
		for _, c := range []*nodetest.Caller{first, second} {
			c.Send("A#1 60 60 shared/db")
			c.Expect("P", "P")
		}
		if renamed {
			a := hosttest.Team("team-a", shared(access.Acquire))
			a.Name = "team-a-eu"
			h.Options.Access = access.NewRules(nil, []access.Client{a, hosttest.Team("team-b", shared(access.Acquire))})
			h.Reload()
		}
		first.HangUp()
		poll.Until(t, "the waiter is disconnected", func() bool {
			_, queue, _ := h.Node.Lock("shared/db")
			return queue[0].Away
		})
		again := h.Connect()
		again.Call(fmt.Sprintf(hello, 2))
		again.Send("X 1", "A#1 60 60 shared/db")
		again.Receive()
		again.Expect("P", "P")
		holder.Expect("R "+token+" shared/db", "R "+token+" shared/db")
		next := again
		if renamed {
			next = second
		}
		nodetest.TokenOf(t, next.Receive())
	}
}

func TestLockKeepsIdentityAcrossRestart(t *testing.T) {
	t.Parallel()
	h := hosttest.HostWithRules(t, twoTeams())
	token := h.ConnectAs("team-a").Acquire("60", "shared/db")
	h.MustStop()
	h.Start()
	h.ConnectAs("team-b").Expect("R "+token+" shared/db", "E R denied shared/db")
	h.ConnectAs("").Expect("K "+token+" 1 shared/db", "E K denied shared/db")
	h.ConnectAs("team-a").Expect("R "+token+" shared/db", "R "+token+" shared/db")
}

// The release of an unknown lock applies once the lock is merged, but only if it came from the
// holder's identity or from one with the release right.
func TestEarlyReleaseOfRivalLockNeedsRight(t *testing.T) {
	t.Parallel()
	for identity, ends := range map[string]bool{"team-a": true, "janitor": true, "team-b": false} {
		t.Run(identity, func(t *testing.T) {
			t.Parallel()
			h := hosttest.PatientHost(t)
			h.Options.Access = twoTeams()
			other := hosttest.WithPeer(t, h)
			held := hosttest.GrantedElsewhere(h)
			held.Key, held.Owner = []byte("shared/db"), &lockcore.Owner{Identity: "team-a"}
			h.ConnectAs(identity).Expect(fmt.Sprintf("R %d shared/db", held.Token), "E R not-held shared/db")
			other.ClaimActive(t, h)
			other.SendFrame(t, oplog.AppendHeld([]byte{byte(oplog.Grants)}, &held))
			if _, _, is := h.Node.Lock("shared/db"); is == ends {
				t.Errorf("held = %t, want the opposite", is)
			}
		})
	}
}

// The other node did not know the holder, so it could not check the right itself.
func TestRivalTombstoneReleasesOnlyLocksOfItsIdentity(t *testing.T) {
	t.Parallel()
	h := hosttest.PatientHost(t)
	h.Options.Access = twoTeams(shared(access.Acquire))
	other := hosttest.WithPeer(t, h)
	locks := map[string]uint64{}
	for _, identity := range []string{"team-a", "team-b", ""} {
		locks[identity] = nodetest.ParseToken(t, h.ConnectAs(identity).Acquire("60", "shared/"+identity))
	}
	other.ClaimActive(t, h)
	var msg engine.MergeMessage
	for identity, token := range locks {
		msg.Claimed = append(msg.Claimed, engine.Tombstone{Token: token, Key: []byte("shared/" + identity), By: "team-b"})
	}
	other.SendControl(t, msg)
	for identity := range locks {
		if _, _, held := h.Node.Lock("shared/" + identity); held != (identity == "team-a") {
			t.Errorf("lock of %q: held = %t, want the opposite", identity, held)
		}
	}
}

// The release arrives while the node that saved the lock is still down.
func TestEarlyReleaseOfSavedLockNeedsRight(t *testing.T) {
	t.Parallel()
	for identity, dropped := range map[string]bool{"team-a": true, "janitor": true, "team-b": false} {
		h := hosttest.PatientHost(t)
		h.Options.Access = twoTeams()
		h.Start()
		h.Node.Parts().Reconciler.KeepTombstones()
		h.ConnectAs(identity).Expect("R 77 shared/db", "E R not-held shared/db")
		var latecomer reconcile.Peer
		saved := lockcore.Held{Key: []byte("shared/db"), Token: 77, Owner: &lockcore.Owner{Identity: "team-a"}, Lease: time.Hour, Left: time.Hour}
		if err := h.Node.Parts().Reconciler.MergeGrants(&latecomer, oplog.AppendHeld(nil, &saved)); err != nil {
			t.Fatal(err)
		}
		if _, _, held := h.Node.Lock("shared/db"); held == dropped {
			t.Errorf("release by %q: lock dropped = %t, want the opposite", identity, !held)
		}
	}
}

// Otherwise an acquire in flight could be granted on a connection that the client no longer reads.
func TestGiveUpReachesConnectionFromBeforeRules(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		before, after := h.Connect(), h.Connect()
		before.Call("H client-of-team-a 1 " + hosttest.AccessToken("team-a"))
		h.Options.Access = twoTeams()
		h.Reload()
		time.Sleep(2 * session.HousekeepingInterval)
		after.Call("H client-of-team-a 2 " + hosttest.AccessToken("team-a"))
		after.Expect("X 1", "X 1")
		if line, err := before.Reader.ReadString('\n'); err != io.EOF {
			t.Errorf("old connection: got %q, %v; want EOF", line, err)
		}
		after.HangUp()
		time.Sleep(2 * session.ClientRetention)
		// Connection number 1 is free again only if the client was forgotten, under both identities.
		for _, token := range []string{"", " " + hosttest.AccessToken("team-a")} {
			h.ConnectAsync().Send("H client-of-team-a 1"+token).Expect(t, "H lock/1 ")
		}
	})
}
