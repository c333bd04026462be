package history

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/config"
)

// gatewayRequest returns the client of a request that a gateway has noted with its customer.
func gatewayRequest(customer int) *lockcore.Owner {
	return &lockcore.Owner{Client: wire.ClientID("caddy", "gw", strings.Repeat("x", 22)), Note: fmt.Sprintf("customer-%d GET /report", customer)}
}

func (r *rig) serve(key string, customer int) {
	r.observers[0].recordHold(Released, &lockcore.Effect{Key: []byte(key), Owner: gatewayRequest(customer)}, ending{}.complete)
}

func TestFoldedRowCountsEachOtherNoteOnceAndASearchFindsEveryCustomer(t *testing.T) {
	t.Parallel()
	r := newRig(1 << 20)
	for i := range 240 {
		r.serve("reports", i%120)
	}

	folded := r.Records(Query{Fold: true, Limit: 2})
	if got := folded.Repeats[folded.Records[0]]; len(folded.Records) != 1 || got.Count != 239 || got.OtherNotes != 119 {
		t.Errorf("got %d rows, the first with %+v; want one with 239 repeats and 119 other notes", len(folded.Records), got)
	}
	for customer := range 120 {
		page := r.Records(Query{Note: fmt.Sprintf("er-%d ", customer), Fold: true, Limit: 20})
		if len(page.Records) != 1 || page.Records[0].Who.Note != gatewayRequest(customer).Note {
			t.Fatalf("customer %d: got %+v, want one row with its note", customer, page.Records)
		}
		if got := page.Repeats[page.Records[0]]; got.Count != 1 || got.OtherNotes != 0 || !page.ThinnedUntil.IsZero() {
			t.Errorf("customer %d: got %+v, thinned until %s; want only its other request", customer, got, page.ThinnedUntil)
		}
	}
}

func TestSearchFindsEachOfManyCustomersWhoseWaitsTimedOutTogether(t *testing.T) {
	t.Parallel()
	r := newRig(config.DefaultOptions().MaxHistory)
	for customer := range 120 {
		r.timeOut([]byte("reports"), gatewayRequest(customer), time.Second)
	}
	if page := r.Records(Query{Note: "customer-", Limit: 999}); len(page.Records) != 120 || !page.ThinnedUntil.IsZero() {
		t.Errorf("got %d records, thinned until %s; want all 120", len(page.Records), page.ThinnedUntil)
	}
}

func TestSearchReportsTheAcquiresThatWereOnlyCountedAsDropped(t *testing.T) {
	t.Parallel()
	r := newRig(config.DefaultOptions().MaxHistory)
	for customer := range maxNotedRecords + 20 {
		r.timeOut([]byte("reports"), gatewayRequest(customer), time.Second)
	}
	r.now += time.Second

	last := r.Records(Query{Note: gatewayRequest(maxNotedRecords - 1).Note, Limit: 9})
	if len(last.Records) != 1 || last.Records[0].Similar() != 0 {
		t.Errorf("got %+v, want the last record without the acquires of other customers", last.Records)
	}
	if all := r.Records(Query{Limit: 1}); all.Records[0].Similar() != 20 || !all.ThinnedUntil.IsZero() {
		t.Errorf("without a search: got %d similar, thinned until %s; want 20 and nothing dropped", all.Records[0].Similar(), all.ThinnedUntil)
	}

	counted := Query{Note: gatewayRequest(maxNotedRecords).Note, Limit: 9}
	if page := r.Records(counted); len(page.Records) != 0 || !page.ThinnedUntil.Equal(r.env.Wall()) {
		t.Errorf("got %+v, want no record, and a history that is thinned until now", page)
	}
	counted.May = func([]byte) bool { return false }
	if page := r.Records(counted); !page.ThinnedUntil.IsZero() {
		t.Errorf("got a history that is thinned until %s, which tells of a hidden key", page.ThinnedUntil)
	}
}

// BenchmarkQueryOfAFullArchive compares searches for a note with the slowest other queries. No search may
// take more than twice as long as the slowest of those.
func BenchmarkQueryOfAFullArchive(b *testing.B) {
	for _, archive := range []struct{ name, padding string }{{"short-notes", ""}, {"longest-notes", strings.Repeat("a", wire.MaxNote-40)}} {
		r := newRig(config.DefaultOptions().MaxHistory)
		for i := 0; r.archive.thinnedUntil.IsZero(); i++ {
			who := gatewayRequest(i)
			who.Client, who.Note = fmt.Sprint("client-", i), archive.padding+who.Note
			r.observers[0].recordHold(Released, &lockcore.Effect{Key: fmt.Append(nil, "orders/", i), Owner: who}, ending{}.complete)
			r.now += time.Second
		}

		for _, c := range []struct {
			name  string
			query Query
		}{
			{"all", Query{}},
			{"all-folded", Query{Fold: true}},
			{"note-of-one", Query{Note: "customer-4711 ", Fold: true}},
			{"note-of-all", Query{Note: "GET /report", Fold: true}},
			{"note-that-almost-matches", Query{Note: strings.Repeat("a", 70) + "b", Fold: true}},
		} {
			c.query.Limit = 100
			b.Run(archive.name+"/"+c.name, func(b *testing.B) {
				for b.Loop() {
					r.Records(c.query)
				}
			})
		}
	}
}
