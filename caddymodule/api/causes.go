package api

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/past"
	"github.com/caddylock/caddylock/internal/spans"
	"github.com/caddylock/caddylock/replication"
)

const (
	// maxLookups is for how many keys one response searches the records of earlier nodes. The waits for
	// further keys keep their unknown times, until an operator asks about that key.
	maxLookups = 8
	// extraRecords is how many more records than the response has that search fetches from each node. The
	// latest few of a queue cover its earlier ones, and a full page would take seconds.
	extraRecords = 100
	// clockSlack widens that search, because the nodes' clocks differ.
	clockSlack = time.Second
)

// explain gives each wait its causes, and lists the outages. pages are the responses of the nodes that have answered.
func (v *view) explain(r *http.Request, own *adminapi.History, q replication.HistoryQuery, pages []*adminapi.History) {
	nodes := make(map[string]*adminapi.Coverage)
	for _, page := range pages {
		nodes[page.Responder()] = page.Covered()
	}
	status := v.node.Status()
	complete := len(pages) >= len(status.Peers)
	outages := past.OutagesOf(nodes, complete)

	// The nodes that do not answer may have served meanwhile, unless they are too few for a quorum.
	isMajority := status.Quorum != nil && 2*len(pages) > len(status.Peers)
	if complete || isMajority {
		outages.AddTo(own, q.Since, q.Until)
	}

	records := own.Records
	earlier := v.lookUpUnseen(r, records)
	for i := range records {
		record := &records[i]
		var others []adminapi.Record
		if record.Wants != nil {
			others = earlier[record.Wants.Raw()]
		}
		outages.MarkDropped(record)
		record.Causes = past.Explain(record, others, outages)
		correctBlocker(record)
	}
}

// correctBlocker replaces the blocker of a wait that outlasted a node, if a holder is its greatest cause. The
// recording node may not have known that holder.
func correctBlocker(r *adminapi.Record) {
	if len(past.Unseen(r)) == 0 || len(r.Causes) == 0 || len(r.Causes[0].Holds) == 0 {
		return
	}
	h := &r.Causes[0].Holds[0]
	length := adminapi.Seconds(h.Until.Sub(h.From))
	name := cmp.Or(adminapi.ClientLabel(&h.Holder), h.Holder.Address)
	r.BlockedBy = &adminapi.Blocker{
		Reason: adminapi.BlockedByHolder, Who: &h.Holder, Key: cmp.Or(h.Member, &r.Key), For: length,
		Text: "held by " + name + " for " + adminapi.DurationText(length),
	}
}

// lookUpUnseen returns the records that may explain the start of waits that outlasted a node, by key. It
// asks again, so that the filters of the request do not change a wait's causes.
func (v *view) lookUpUnseen(r *http.Request, records []adminapi.Record) map[string][]adminapi.Record {
	wanted := make(map[string]spans.Set)
	for i := range records {
		unseen := past.Unseen(&records[i])
		if len(unseen) == 0 {
			continue
		}
		if key := records[i].Wants.Raw(); wanted[key] != nil || len(wanted) < maxLookups {
			wanted[key] = wanted[key].Plus(unseen...)
		}
	}

	limit := min(len(records)+extraRecords, maxPageSize)
	var mu sync.Mutex
	var asking sync.WaitGroup
	found := make(map[string][]adminapi.Record)
	for key, times := range wanted {
		asking.Go(func() {
			others := v.recordsDuring(r, key, spans.Span{From: times[0].From, Until: times[len(times)-1].Until + clockSlack}, limit)
			mu.Lock()
			defer mu.Unlock()
			found[key] = others
		})
	}
	asking.Wait()
	return found
}

// recordsDuring returns each node's latest records about a key or pool that ended within a span.
func (v *view) recordsDuring(r *http.Request, key string, span spans.Span, limit int) (records []adminapi.Record) {
	since, until := span.Times()
	r = r.Clone(r.Context())
	r.URL.RawQuery = url.Values{
		"key": {key}, "since": {since.Format(time.RFC3339Nano)}, "until": {until.Format(time.RFC3339Nano)}, "limit": {strconv.Itoa(limit)},
	}.Encode()

	pages, _, err := v.historyPages(r, replication.HistoryQuery{Key: key, Since: since, Until: until, Limit: limit})
	if err != nil {
		return nil // The time stays unknown.
	}
	for _, page := range pages {
		records = append(records, page.Records...)
	}
	return records
}
