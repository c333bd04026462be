package api

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/past"
	"github.com/caddylock/caddylock/internal/typo"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/lockcore/wire/input"
	"github.com/caddylock/caddylock/replication"
)

// defaultRecords is the number of records in a response without the parameter limit.
const defaultRecords = 200

var historyEvents = []string{"wait", "skipped", "run", "expired", "forced", "deadlock", "doubt", "released"}

// historyNode is a [Node] that has a history.
type historyNode interface {
	History(q replication.HistoryQuery) replication.HistoryPage
	MostContended(limit int, filter func(key []byte) bool) (hour, day []*replication.Contention)
	Load() []replication.LoadPoint
	Coverage() replication.Coverage
	CopiedCoverage(others func(node string) bool) []replication.CopiedCoverage
	HasCopiedHistory() bool
}

var _ historyNode = (*replication.Node)(nil)

// history returns the node's history, and a filter for the keys that the operator may see.
func (v *view) history() (node historyNode, may func(key []byte) bool, err error) {
	node, ok := v.node.(historyNode)
	if !ok {
		return nil, nil, errorf(http.StatusNotImplemented, "this node keeps no history")
	}
	if !v.seesAll() {
		may = v.Includes
	}
	return node, may, nil
}

func serveHistory(v *view, w http.ResponseWriter, r *http.Request) error {
	q, err := parseHistoryQuery(r)
	if err != nil {
		return err
	}
	if q.Key != "" && !v.Includes([]byte(q.Key)) {
		return v.forbidden("look at", "look", q.Key)
	}
	response, err := v.clusterHistory(r, q)
	if err != nil {
		return err
	}

	if len(response.Records) == 0 {
		response.Warning = cmp.Or(typo.InKey(q.Key), typo.InPrefix(q.Prefix))
	} else if response.More {
		response.Before = response.Records[len(response.Records)-1].ID
	}
	return writeJSON(w, response)
}

// ownHistory returns the records that this node has, without their causes.
func (v *view) ownHistory(q replication.HistoryQuery) (*adminapi.History, error) {
	node, may, err := v.history()
	if err != nil {
		return nil, err
	}
	q.May = may
	copies := node.CopiedCoverage(q.Others) // First, so that they cover no record that arrives after the query.
	page, options := node.History(q), v.node.Options()
	response := adminapi.History{
		Source: source(v.node), Coverage: coverageOf(node), LongWait: adminapi.Seconds(options.LongWait),
		Records: make([]adminapi.Record, len(page.Records)), More: page.More,
		ThinnedUntil: timeOf(page.ThinnedUntil), Bytes: page.Bytes, MaxBytes: options.MaxHistory,
	}
	response.Copies, response.Uncopied = past.CopiesOf(copies), []adminapi.Gap{}
	if !node.HasCopiedHistory() {
		text := response.Node + " is still copying the history of the other nodes"
		response.Uncopied = append(response.Uncopied, adminapi.Gap{Node: response.Node, Reason: adminapi.GapCopying, Text: text})
	}
	for i, record := range page.Records {
		row, repeats := past.RecordOf(record, v.Includes), page.Repeats[record]
		row.Node = cmp.Or(record.CopiedFrom(), response.Node)
		if wait := record.Wait(); v.Includes([]byte(wait.Wants.Key)) { // The record of a member names its pool.
			row.Wait = v.waitOf(wait)
		}
		row.Repeats, row.OtherKeys, row.OtherNotes = repeats.Count, repeats.OtherKeys, repeats.OtherNotes
		row.OtherClients, row.RepeatsSince = repeats.OtherClients, timeOf(repeats.Since)
		response.Records[i] = row
	}
	return &response, nil
}

func parseHistoryQuery(r *http.Request) (q replication.HistoryQuery, err error) {
	p, err := parseParameters(r, "key", "prefix", "event", "since", "until", "overlap", "limit", "before", "routine", "fold", "contains", "note")
	if err != nil {
		return q, err
	}
	if q.Key = p.Get("key"); q.Key == "" && p.Has("key") {
		return q, errorf(http.StatusBadRequest, "the key is empty; leave it out to get all keys")
	}
	if q.Note, err = p.note(); err != nil {
		return q, err
	}
	if q.Before, err = strconv.ParseUint(cmp.Or(p.Get("before"), "0"), 10, 64); err != nil {
		return q, errorf(http.StatusBadRequest, "invalid before %q; use the value from the previous page", p.Get("before"))
	}
	if q.Since, err = p.pastTime("since"); err != nil {
		return q, err
	}
	if q.Until, err = p.pastTime("until"); err != nil {
		return q, err
	}
	q.Contains = p.Get("contains")
	q.Prefix, q.Events = p.Get("prefix"), strings.FieldsFunc(p.Get("event"), func(r rune) bool { return r == ',' })
	for _, event := range q.Events {
		if !slices.Contains(historyEvents, event) {
			return q, errorf(http.StatusBadRequest, "unknown event %q; choose from %s", event, strings.Join(historyEvents, ", "))
		}
	}

	q.Routine, err = p.optionalBool("routine")
	if err != nil {
		return q, err
	}
	fold, err := p.optionalBool("fold")
	if err != nil {
		return q, err
	}
	overlap, err := p.optionalBool("overlap")
	if err != nil {
		return q, err
	}
	q.Fold = fold != nil && *fold
	q.Overlap = overlap != nil && *overlap

	q.Limit, err = p.number("limit", defaultRecords, maxPageSize)
	return q, err
}

// note returns the text to search for in notes. It rejects a text that no note can contain, because an
// empty answer would hide the mistake.
func (p parameters) note() (string, error) {
	text := p.Get("note")
	if text == "" && p.Has("note") {
		return "", errorf(http.StatusBadRequest, "the note is empty; leave it out to get all records")
	}
	if err := wire.CheckNote(text); err != nil {
		return "", errorf(http.StatusBadRequest, "invalid note: %w", err)
	}
	return text, nil
}

// pastTime parses a time, or a duration before now. It returns the zero time if the parameter is
// absent.
func (p parameters) pastTime(name string) (time.Time, error) {
	text := p.Get(name)
	if at, err := time.Parse(time.RFC3339, text); err == nil || text == "" {
		return at, nil
	}
	if ago, err := input.Duration(text); err == nil && ago > 0 {
		return time.Now().Add(-ago), nil
	}
	return time.Time{}, errorf(http.StatusBadRequest, "invalid %s %q; use a duration such as 12h, or a time such as 2030-01-31T22:00:00Z", name, text)
}

func serveMostContended(v *view, w http.ResponseWriter, r *http.Request) error {
	p, err := parseParameters(r, "limit")
	if err != nil {
		return err
	}
	limit, err := p.number("limit", defaultContended, maxPageSize)
	if err != nil {
		return err
	}
	node, may, err := v.history()
	if err != nil {
		return err
	}
	hour, day := node.MostContended(max(limit, minRanked), may)
	most := adminapi.MostContended{Source: source(v.node), Coverage: coverageOf(node), Hour: contentionsOf(hour), Day: contentionsOf(day)}
	v.addPeersContention(r, &most, limit)
	return writeJSON(w, most)
}

// serveSeries serves every operator, because it has only totals that /status has too.
func serveSeries(v *view, w http.ResponseWriter, r *http.Request) error {
	if _, err := parseParameters(r); err != nil {
		return err
	}
	node, _, err := v.history()
	if err != nil {
		return err
	}
	series := adminapi.Series{Source: source(v.node), Coverage: coverageOf(node), Step: adminapi.Seconds(replication.LoadStep), Points: []adminapi.Point{}}
	for _, p := range node.Load() {
		point := adminapi.Point{Time: timeOf(p.Time), Active: p.Active, GrantsPerSecond: p.Rate, Waiting: p.Waiting, LongestWait: adminapi.Seconds(p.LongestWait)}
		if p.Rate > 0 {
			point.MeanWait = &p.MeanWait
		}
		series.Points = append(series.Points, point)
	}
	v.addPeersPoints(r, &series)
	return writeJSON(w, series)
}

func timeOf(t time.Time) time.Time { return past.TimeOf(t) }

func coverageOf(node historyNode) adminapi.Coverage {
	return past.CoverageOf(node.Coverage(), time.Now())
}

func contentionsOf(list []*replication.Contention) []adminapi.Contention {
	all := make([]adminapi.Contention, len(list))
	for i, c := range list {
		all[i] = adminapi.Contention{
			Key: adminapi.KeyOf(c.Key), TotalWait: adminapi.Seconds(c.Total), LongestWait: adminapi.Seconds(c.Longest), Waits: c.Waits, TimedOut: c.TimedOut,
		}
	}
	return all
}
