package api

import (
	"cmp"
	"math"
	"net/http"
	"slices"
	"strconv"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/replication"
)

// minRanked is how many keys each node contributes to a ranking at least, because a key can lead the
// sum without leading on any node.
const minRanked = 100

// report is a pointer to a response about the past.
type report[T any] interface {
	*T
	Responder() string
	Covered() *adminapi.Coverage
}

// gather returns own with the peers' responses to r. It extends the coverage in own to all these nodes.
func gather[T any, R report[T]](v *view, r *http.Request, own R) []*T {
	others, unanswered := askPeers[T](v, r)
	all := append([]*T{own}, others...)
	extendCoverage[T, R](v, all, unanswered)
	return all
}

// extendCoverage extends the coverage of the first response to all of them.
func extendCoverage[T any, R report[T]](v *view, all []*T, unanswered []adminapi.Gap) {
	times := timeline{unanswered: unanswered, askedAll: !v.local}
	for _, response := range all {
		times.add(R(response).Responder(), R(response).Covered())
	}
	times.complete(R(all[0]).Covered())
}

// historyPages returns this node's page, and then a page from each peer that answers r. Each node that answers
// speaks for its own address, and the node that an operator has asked speaks for all others. So each record
// comes from one node, and folded counts add up.
func (v *view) historyPages(r *http.Request, q replication.HistoryQuery) (pages []*adminapi.History, unanswered []adminapi.Gap, err error) {
	others, unanswered := askPeers[adminapi.History](v, r)
	if !v.forPeer {
		q.Others = func(node string) bool {
			return !slices.ContainsFunc(others, func(page *adminapi.History) bool { return page.Responder() == node })
		}
	}
	own, err := v.ownHistory(q)
	return append([]*adminapi.History{own}, others...), unanswered, err
}

// clusterHistory merges the pages of all nodes, and keeps the newest records.
func (v *view) clusterHistory(r *http.Request, q replication.HistoryQuery) (*adminapi.History, error) {
	pages, unanswered, err := v.historyPages(r, q)
	if err != nil {
		return nil, err
	}
	extendCoverage(v, pages, unanswered)

	own := pages[0]
	records := []adminapi.Record{}
	for _, page := range pages {
		records = append(records, page.Records...)
		own.More = own.More || page.More
		own.ThinnedUntil = later(own.ThinnedUntil, page.ThinnedUntil)
	}

	// Two nodes have the same records if one was restored from the other's backup.
	slices.SortStableFunc(records, func(a, b adminapi.Record) int { return cmp.Compare(b.ID, a.ID) })
	records = slices.CompactFunc(records, func(a, b adminapi.Record) bool { return a.ID == b.ID && a.Raw() == b.Raw() })

	own.Records = records[:min(len(records), q.Limit)]
	own.More = own.More || len(records) > q.Limit

	// The asking node works out the causes itself. They can double an answer, which must arrive within askTimeout.
	// It also cuts the page itself, because its merge would skip the records that a peer had cut off.
	if v.forPeer {
		return own, nil
	}
	v.explain(r, own, q, pages)
	own.Copies, own.Uncopied = nil, uncopied(pages)

	fit := fitting(own.Records, q.Limit)
	own.More = own.More || len(fit) < len(own.Records)
	own.Records = fit
	return own, nil
}

// uncopied lists the nodes whose copy of the others' records is missing or incomplete.
func uncopied(pages []*adminapi.History) []adminapi.Gap {
	nodes := []adminapi.Gap{}
	if len(pages) == 1 {
		return nodes
	}
	for _, page := range pages {
		nodes = append(nodes, page.Uncopied...)
	}
	return nodes
}

// addPeersContention adds up the rankings of all nodes in own.
func (v *view) addPeersContention(r *http.Request, own *adminapi.MostContended, limit int) {
	rankings := gather(v, withParameter(r, "limit", strconv.Itoa(max(limit, minRanked))), own)
	var hour, day []adminapi.Contention
	for _, ranking := range rankings {
		hour = append(hour, ranking.Hour...)
		day = append(day, ranking.Day...)
	}

	own.Hour = rank(hour, limit)
	own.Day = rank(day, limit)
}

// rank adds up the entries of each key, and returns those with the greatest total wait.
func rank(entries []adminapi.Contention, limit int) []adminapi.Contention {
	sums := []adminapi.Contention{}
	places := make(map[string]int)
	for _, c := range entries {
		place, found := places[c.Raw()]
		if !found {
			places[c.Raw()] = len(sums)
			sums = append(sums, c)
			continue
		}

		sum := &sums[place]
		sum.TotalWait += min(c.TotalWait, math.MaxInt64-sum.TotalWait)
		sum.LongestWait = max(sum.LongestWait, c.LongestWait)
		sum.Waits += c.Waits
		sum.TimedOut += c.TimedOut
	}

	slices.SortStableFunc(sums, func(a, b adminapi.Contention) int { return cmp.Compare(b.TotalWait, a.TotalWait) })
	return sums[:min(len(sums), limit)]
}

// addPeersPoints merges the charts of all nodes into own.
func (v *view) addPeersPoints(r *http.Request, own *adminapi.Series) {
	all := gather(v, r, own)
	points := []adminapi.Point{}
	for _, series := range all {
		points = append(points, series.Points...)
	}

	own.Points = mergePoints(own.Points, points)
}

// mergePoints returns the points of whichever node was active, and the responding node's own where no
// such point is near. It reuses all.
func mergePoints(own, all []adminapi.Point) []adminapi.Point {
	byTime := func(a, b adminapi.Point) int { return a.Time.Compare(b.Time) }
	active := slices.DeleteFunc(all, func(p adminapi.Point) bool { return !p.Active })
	slices.SortStableFunc(active, byTime)

	merged := active
	for _, p := range own {
		next, _ := slices.BinarySearchFunc(active, adminapi.Point{Time: p.Time.Add(-replication.LoadStep)}, byTime)
		if next == len(active) || active[next].Time.Sub(p.Time) >= replication.LoadStep {
			merged = append(merged, p)
		}
	}
	slices.SortStableFunc(merged, byTime)
	return merged
}
