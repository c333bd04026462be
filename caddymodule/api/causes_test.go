package api

import (
	"fmt"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/replication"
)

// nodeOfThree has only a status.
type nodeOfThree struct {
	Node
	quorum *replication.QuorumStatus
}

func (n nodeOfThree) Status() replication.Status {
	return replication.Status{Peers: make([]replication.Peer, 3), Quorum: n.quorum}
}

func TestOutageIsListedOnlyIfNoNodeCanHaveServed(t *testing.T) {
	t.Parallel()
	type periods = []adminapi.Period
	type nodes = []adminapi.Coverage
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	election, night := adminapi.Period{From: at(1), Until: at(5)}, adminapi.Period{From: at(30), Until: at(55)}

	leader := adminapi.Coverage{KnownSince: at(5), Periods: periods{{From: at(5), This: true}}, Idle: periods{election}}
	alone := adminapi.Coverage{KnownSince: at(5), Periods: leader.Periods, Idle: periods{election, night}}
	deposed := adminapi.Coverage{KnownSince: at(5), Periods: periods{{From: at(5), Until: at(30), This: true}}, Idle: periods{night}}
	successor := adminapi.Coverage{KnownSince: at(55), Periods: periods{{From: at(55), This: true}}}
	unsaved := adminapi.Coverage{KnownSince: at(5), Periods: periods{{From: at(5), Until: at(9), This: true, Cut: true}}}
	standby := adminapi.Coverage{Periods: periods{{From: at(5), Node: "0"}}}
	cutOff := adminapi.Coverage{Periods: standby.Periods, Idle: periods{night}}
	doubting := adminapi.Coverage{KnownSince: at(5), Periods: periods{{From: at(5), Until: at(28), This: true, Cut: true}, {From: at(55), This: true}}, Idle: periods{night}}
	stillDoubting := adminapi.Coverage{KnownSince: at(5), Periods: doubting.Periods[:1], Idle: periods{{From: at(30)}}}
	follower := adminapi.Coverage{Periods: periods{{From: at(5), Until: at(28), Node: "0"}, {From: at(31), Node: "0"}}}
	quorum := new(replication.QuorumStatus)

	for name, c := range map[string]struct {
		answers nodes
		quorum  *replication.QuorumStatus
		query   replication.HistoryQuery
		want    string
	}{
		"the same leader returns":         {answers: nodes{alone, standby, standby}, want: "30-55"},
		"another leader follows":          {answers: nodes{deposed, successor, {}}, want: "30-55 explains a gap"},
		"the active node was in doubt":    {answers: nodes{doubting, follower, follower}, want: "30-55 explains a gap"},
		"and still is":                    {answers: nodes{stillDoubting, follower, follower}, want: "30-99 explains a gap"},
		"a majority answers":              {answers: nodes{alone, standby}, quorum: quorum, want: "30-55"},
		"a minority answers":              {answers: nodes{alone}, quorum: quorum},
		"a silent node needs no majority": {answers: nodes{alone, standby}},
		"a standby was cut off":           {answers: nodes{leader, cutOff, standby}},
		"and the leader saved nothing":    {answers: nodes{unsaved, cutOff, {}}},
		"a later time is asked for":       {answers: nodes{alone, standby, standby}, query: replication.HistoryQuery{Since: at(56)}},
		"an earlier time is asked for":    {answers: nodes{alone, standby, standby}, query: replication.HistoryQuery{Until: at(29)}},
	} {
		var pages []*adminapi.History
		var times timeline
		for i, coverage := range c.answers {
			page := &adminapi.History{Coverage: coverage}
			page.Node, page.Now = fmt.Sprint(i), at(99)
			pages = append(pages, page)
			times.add(page.Node, page.Covered())
		}
		own := pages[0]
		times.complete(own.Covered())
		(&view{node: nodeOfThree{quorum: c.quorum}}).explain(nil, own, c.query, pages)

		got := ""
		for _, o := range own.Outages {
			got += fmt.Sprint(o.From.Unix(), "-", o.Until.Unix())
		}
		for _, gap := range own.Unknown {
			if gap.InOutage {
				got += " explains a gap"
			}
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
