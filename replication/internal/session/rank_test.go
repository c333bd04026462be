package session

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

func TestRankIsAmongTheMembersThatCount(t *testing.T) {
	t.Parallel()
	const s = time.Second
	joined := func(age time.Duration) member { return member{age: age} }
	old := joined(time.Hour)
	gone := func(age, absence time.Duration) member { return member{age: age, away: true, absence: absence} }
	sick := func(m member) member {
		m.name = "relay@web3"
		return m
	}
	for _, c := range []struct {
		name    string
		members []member
		connAge time.Duration
		// ranks has the rank of each member.
		ranks []int
	}{
		{"a crash", []member{old, gone(time.Hour, s), old}, time.Hour, []int{1, 0, 2}},
		{"a crash at this instant", []member{gone(time.Hour, 0), old, joined(0)}, time.Hour, []int{0, 1, 2}},
		{"everybody is away", []member{gone(time.Hour, s), gone(time.Hour, s)}, time.Hour, []int{0, 0}},
		{"the first to return from an outage", []member{old, gone(time.Hour, 5*s)}, 3*s - 1, []int{0, 0}},
		{"the others have had time to return", []member{old, gone(time.Hour, 8*s)}, 3 * s, []int{1, 0}},
		{"a restart", []member{old, old, gone(time.Hour, 5*s), joined(4 * s)}, time.Hour, []int{1, 2, 0, 0}},
		{"a join before the crash", []member{old, gone(time.Hour, 5*s), joined(5 * s)}, time.Hour, []int{1, 0, 2}},
		{
			"a crash loop", []member{old, gone(12*s, 8*s), old, gone(8*s, 4*s), gone(4*s, s), joined(s)},
			time.Hour, []int{1, 0, 2, 0, 0, 0},
		},
		{"the longest absence decides", []member{old, gone(time.Hour, 20*s), joined(15 * s), gone(9*s, s)}, time.Hour, []int{1, 0, 0, 0}},
		{
			"a deploy after one crash", []member{old, gone(time.Hour, 20*s), joined(15 * s), joined(10 * s), joined(5 * s)},
			time.Hour, []int{1, 0, 2, 3, 0},
		},
		{
			"a deploy after two crashes", []member{old, gone(time.Hour, 20*s), joined(15 * s), joined(10 * s), joined(5 * s), gone(4*s, s)},
			time.Hour, []int{1, 0, 2, 0, 0, 0},
		},
		{
			"a join after a restart in place", []member{old, sick(gone(time.Hour, 20*s)), sick(joined(15 * s)), joined(5 * s)},
			time.Hour, []int{1, 0, 0, 2},
		},
		{
			"a deploy on the host of a crash", []member{old, sick(gone(time.Hour, 20*s)), sick(joined(15 * s)), sick(joined(5 * s))},
			time.Hour, []int{1, 0, 2, 0},
		},
		{"only newcomers are left", []member{gone(time.Hour, 20*s), joined(15 * s), joined(5 * s)}, time.Hour, []int{0, 1, 2}},
	} {
		for i := range c.members {
			c.members[i].token = uint64(100 + i)
		}
		for i, m := range c.members {
			want := standing{}
			if c.ranks[i] > 0 {
				want = standing{rank: c.ranks[i], among: slices.Max(c.ranks)}
			}
			if got := standingAmong(c.members, m.token, c.connAge); got != want {
				t.Errorf("%s: member %d: got %+v, want %+v", c.name, i+1, got, want)
			}
		}
	}
}

func TestAbsenceOfAHolder(t *testing.T) {
	t.Parallel()
	at := func(seconds time.Duration) lockcore.Instant { return lockcore.Instant(seconds * time.Second) }
	cs := new(clientTable)
	open := func(id, identity string) *namedClient { return cs.open(clientName{id, identity}, 1, &Conn{}) }
	open("here", "old")
	cs.close(open("gone", "old"), 1, at(90))
	cs.close(open("long gone", "old"), 1, at(1))
	open("half", "old")
	cs.close(cs.open(clientName{"half", "old"}, 2, &Conn{}), 2, at(90))
	cs.rename(open("renamed", "old"), "asker", 1, at(70))
	cs.close(cs.rename(open("renamed and gone", "old"), "asker", 1, at(70)), 1, at(95))
	open("namesake", "stranger")

	const connected = -1
	for id, want := range map[string]time.Duration{
		"": connected, "here": connected, "half": connected, "renamed": connected,
		"gone": 10 * time.Second, "renamed and gone": 5 * time.Second,
		"long gone": time.Minute, "unknown": time.Minute, "namesake": time.Minute,
	} {
		got, away := cs.absence(&lockcore.Owner{Client: id, Identity: "old"}, "asker", at(100))
		if !away {
			got = connected
		}
		if got != want {
			t.Errorf("%q: got %v, want %v", id, got, want)
		}
	}
}

type noQuota struct{}

func (noQuota) Take() bool { return true }
func (noQuota) Force()     {}
func (noQuota) Return()    {}

// groupOf100 returns a key with 100 connected holders, and their clients.
func groupOf100() (*lockcore.Table, *clientTable) {
	table, cs := lockcore.NewTable(nil, noQuota{}, lockcore.Limits{}), new(clientTable)
	for i := range 100 {
		owner := &lockcore.Owner{Client: fmt.Sprintf("relay.web3.%022d", i), Identity: "billing"}
		cs.open(clientName{owner.Client, owner.Identity}, 1, &Conn{})
		held := lockcore.Held{Key: []byte("group"), Token: uint64(1 + i), Owner: owner, Lease: time.Hour, Left: time.Hour, Limit: lockcore.Unlimited}
		if err := table.RestoreHeld(0, &held); err != nil {
			panic(err)
		}
	}
	return table, cs
}

func TestRankCopiesNoHolderWhileNoneIsAway(t *testing.T) {
	table, cs := groupOf100()
	key := []byte("group")
	if got := testing.AllocsPerRun(100, func() { cs.membersIfAnyAway(table, 0, key, "billing", 0) }); got != 0 {
		t.Errorf("got %v allocations, want 0", got)
	}
}

func BenchmarkRankAmong100(b *testing.B) {
	table, cs := groupOf100()
	key := []byte("group")
	b.Run("all connected", func(b *testing.B) {
		for b.Loop() {
			cs.membersIfAnyAway(table, 0, key, "billing", 0)
		}
	})

	cs.close(cs.lookup(clientName{fmt.Sprintf("relay.web3.%022d", 50), "billing"}), 1, 0)
	b.Run("one away", func(b *testing.B) {
		for b.Loop() {
			standingAmong(cs.membersIfAnyAway(table, 0, key, "billing", 0), 100, time.Hour)
		}
	})
}
