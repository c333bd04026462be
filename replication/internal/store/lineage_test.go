package store

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

func TestKnownTokensEndWhereTwoCopiesPart(t *testing.T) {
	t.Parallel()
	at := func(index uint64) Lineage { return Lineage{}.At(oplog.Position{Generation: 5, LogID: 1, Index: index}) }
	fork := func(index, logID uint64) Lineage {
		return at(index).Continue(Seen{Token: 100 + index}, Ancestor{Generation: 7, LogID: logID})
	}
	for name, c := range map[string]struct {
		own, other Lineage
		want       uint64
	}{
		"the other took over early":    {at(9), fork(3, 2), 103},
		"the other took over later":    {at(2), fork(3, 2), math.MaxUint64},
		"the other still has that log": {fork(3, 2), at(0), 103},
		"rivals of one generation":     {fork(6, 2), fork(3, 4), 103},
		"the other began empty":        {at(9), Lineage{{}, {Generation: 7}}, 0},
		"both began empty":             {Lineage{{}, {Generation: 5}}, Lineage{{}, {Generation: 7}}, 0},
	} {
		if got, related := c.own.KnownTo(c.other); got.Token != c.want || related != (c.want != 0) {
			t.Errorf("%s: got %d, related: %t; want %d", name, got.Token, related, c.want)
		}
	}
}

func TestTokenThatAGreaterOneHasOvertakenIsNotSeen(t *testing.T) {
	t.Parallel()
	var tokens shards.Tokens
	observed := []uint64{1000, 1001, 1004, 1002, 1005}
	for _, token := range observed {
		tokens.Observe(token)
	}

	seen := Seen{tokens.GreatestSeen(), tokens.Skipped()}
	for token := uint64(1000); token < 1010; token++ {
		if seen.has(token) != slices.Contains(observed, token) {
			t.Errorf("token %d is seen: %t", token, seen.has(token))
		}
	}
}

func TestGapOfMergedCopies(t *testing.T) {
	t.Parallel()
	absent := []string{"c"}
	for name, c := range map[string]struct {
		a, b Copy
		want Gap
	}{
		"the last node to stop": {Copy{Gap: Gap{Peers: absent, Missing: 7}}, Copy{Gap: Gap{Have: 7}}, Gap{Have: 7}},
		"a crashed node":        {Copy{Gap: Gap{Peers: absent, Missing: 7}}, Copy{Gap: Gap{Peers: absent, Have: 7}}, Gap{Peers: absent, Have: 7}},
		"an older copy":         {Copy{Gap: Gap{Peers: absent, Missing: 7}}, Copy{Gap: Gap{Have: 5}}, Gap{Peers: absent, Missing: 7, Have: 5}},
		"a final loss":          {Copy{Gap: Gap{Lost: true}}, Copy{Gap: Gap{Have: 9}}, Gap{Have: 9, Lost: true}},
		"a later copy with an earlier loss": {
			Copy{Gap: Gap{Missing: 7}}, Copy{Lineage: Lineage{{Generation: 5}, {Generation: 7}}, Gap: Gap{Missing: 5}}, Gap{Missing: 5},
		},
	} {
		for _, got := range []Gap{c.a.GapWith(c.b), c.b.GapWith(c.a)} {
			if fmt.Sprint(got) != fmt.Sprint(c.want) {
				t.Errorf("%s: got %+v, want %+v", name, got, c.want)
			}
		}
	}
}
