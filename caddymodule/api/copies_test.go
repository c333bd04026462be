package api

import (
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/test/poll"
)

// awaitCopies waits until m has the same records as its cluster, and knows that.
func (m *member) awaitCopies() {
	m.t.Helper()
	poll.Until(m.t, m.addr+" has all records", func() bool {
		own, all := get[adminapi.History](m, "/history?local=true", http.StatusOK), get[adminapi.History](m, "/history", http.StatusOK)
		return len(own.Records) == len(all.Records) && len(all.Uncopied) == 0
	})
}

func TestCopiesAnswerForADeadNodeOnceAndWithTheOperatorsRights(t *testing.T) {
	inBothEngines(t, func(t *testing.T, a, b, c *member) {
		a.timeOut("own/1", "own/1", "other/1")
		b.activate(a, c)
		b.timeOut("own/1")
		a.activate(b, c)
		a.timeOut("own/1")
		b.awaitCopies()
		c.awaitCopies()

		want := get[adminapi.History](a, "/history?fold=true", http.StatusOK).Records
		if len(want) != 2 || want[0].Node != a.addr || want[0].Repeats != 2 || want[1].Repeats != 0 {
			t.Fatalf("got %+v, want three waits on one node and one on the other", want)
		}
		expectRecords := func(m *member) adminapi.History {
			t.Helper()
			got := get[adminapi.History](m, "/history?fold=true&event=wait", http.StatusOK)
			if !reflect.DeepEqual(got.Records, want) || got.Copies != nil {
				t.Errorf("%s: got %+v, want %+v", m.addr, got, want)
			}
			return got
		}
		expectRecords(c)

		a.Kill()
		for _, m := range []*member{b, c} {
			isOfA := func(g adminapi.Gap) bool { return g.Node == a.addr && g.From.After(want[1].Until) }
			if got := expectRecords(m); !slices.ContainsFunc(got.Unknown, isOfA) || !got.KnownSince.Before(want[0].RepeatsSince) {
				t.Errorf("got %+v, want a history from the first record on that lacks the dead node's last moments", got.Coverage)
			}
			if ranking := get[adminapi.MostContended](m, "/history/contended", http.StatusOK); ranking.KnownSince.Before(want[0].RepeatsSince) {
				t.Errorf("the ranking claims the time of the copies: %+v", ranking.Coverage)
			}
		}
	})
}

func TestPeerAnswersOnlyWithItsOwnRecords(t *testing.T) {
	inBothEngines(t, func(t *testing.T, a, b, _ *member) {
		a.timeOut("own/1")
		b.awaitCopies()

		var reply struct{ Body adminapi.History }
		text := Answer(t.Context(), b.Node, []byte(`{"path":"/history","grants":[{"Right":64,"Prefix":true}]}`))
		if err := json.Unmarshal(text, &reply); err != nil || reply.Body.Node != b.addr || len(reply.Body.Records) > 0 {
			t.Errorf("got %s (%v), want an answer without the copied record", text, err)
		}
	})
}

func TestNodesWithoutAWholeCopyAreNamed(t *testing.T) {
	t.Parallel()
	done := &adminapi.History{Uncopied: []adminapi.Gap{}}
	copying := &adminapi.History{Uncopied: []adminapi.Gap{{Node: "new", Reason: adminapi.GapCopying}}}

	got := uncopied([]*adminapi.History{done, copying})
	if len(got) != 1 || got[0].Node != "new" {
		t.Errorf("got %+v, want the new node", got)
	}
	if alone := uncopied([]*adminapi.History{copying}); len(alone) > 0 {
		t.Errorf("got %+v for a node that has nobody to copy from", alone)
	}
}

func TestCopyCoversItsTimeAndNoMore(t *testing.T) {
	t.Parallel()
	type periods = []adminapi.Period
	at := func(milliseconds int64) time.Time { return time.UnixMilli(milliseconds) }
	// b answers. It has seen a active, and has taken over.
	b := periods{{From: at(1000), Until: at(5010), Node: "a"}, {From: at(5010), This: true}}

	for name, c := range map[string]struct {
		copied adminapi.Coverage
		want   []adminapi.Gap
	}{
		"a copy after the handoff": {
			copied: adminapi.Coverage{Now: at(7000), Periods: periods{{From: at(1000), Until: at(5000), This: true}, {From: at(5020), Until: at(7000), Node: "b", Cut: true}}},
		},
		"a copy just before the death": {
			copied: adminapi.Coverage{Now: at(4900), Periods: periods{{From: at(1000), Until: at(4900), This: true, Cut: true}}},
			want:   []adminapi.Gap{{From: at(4900), Until: at(5010), Node: "a", Reason: adminapi.GapUnreachable, Text: "a was active and does not answer"}},
		},
	} {
		times := timeline{unanswered: []adminapi.Gap{{Node: "a", Reason: adminapi.GapUnreachable}}}
		coverage := adminapi.Coverage{Periods: b, Copies: []adminapi.Copied{{Node: "a", Coverage: c.copied}}}
		times.add("b", &coverage)
		times.complete(&coverage)
		if got := coverage.Unknown; !got[0].Until.Equal(at(1000)) || !slices.Equal(got[1:], c.want) {
			t.Errorf("%s: got %+v, want the time before and %+v", name, got, c.want)
		}
	}
}
