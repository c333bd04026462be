package api

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/nodetest"
)

// holdWithNote leaves the record of a hold.
func (m *member) holdWithNote(key, note string) {
	caller := nodetest.Dial(m.t, m.addr)
	defer caller.HangUp()
	caller.Send("A+note=" + url.PathEscape(note) + " 60 0 " + key)
	caller.Release(caller.ReceiveGrant(key), key)
}

func notesIn(past adminapi.History) (notes []string) {
	for _, r := range past.Records {
		notes = append(notes, r.Who.Note)
	}
	return notes
}

func TestSearchFindsAPartOfANoteOnAllNodesAmongTheVisibleKeys(t *testing.T) {
	inBothEngines(t, func(t *testing.T, a, b, c *member) {
		a.holdWithNote("own/1", "acme GET /a.*&b=%")
		a.holdWithNote("other/1", "acme secret")
		b.activate(a, c)
		b.holdWithNote("own/2", "acme PUT")
		b.holdWithNote("own/2", "zenith PUT")

		for query, want := range map[string][]string{
			"note=acme":                          {"acme PUT", "acme GET /a.*&b=%"},
			"note=acme&key=own/1":                {"acme GET /a.*&b=%"},
			"note=" + url.QueryEscape(".*&b=%"):  {"acme GET /a.*&b=%"},
			"note=" + url.QueryEscape("acme.*T"): nil,
			"note=ACME":                          nil,
			"note=secret":                        nil,
			"note=secret&fold=true&limit=1":      nil,
		} {
			for _, m := range []*member{a, b, c} {
				past := get[adminapi.History](m, "/history?"+query, http.StatusOK)
				if got := notesIn(past); !slices.Equal(got, want) || past.More || past.Unanswered != nil {
					t.Errorf("%s: got %q without %+v, want %q", query, got, past.Unanswered, want)
				}
			}
		}

		folded := get[adminapi.History](c, "/history?key=own/2&fold=true&limit=1", http.StatusOK).Records[0]
		if folded.Repeats != 1 || folded.OtherNotes != 1 {
			t.Errorf("got %+v, want a row that stands for one other note", folded)
		}
	})
}

func TestSearchNamesAPeerThatDoesNotKnowIt(t *testing.T) {
	inBothEngines(t, func(t *testing.T, a, b, _ *member) {
		// Release 0.18 answers no other kind of question, and rejects the parameter like any unknown one.
		a.settings.Answer = func(ctx context.Context, n *replication.Node, text []byte) []byte {
			var q question
			if json.Unmarshal(text, &q) != nil || q.Path != "/history" {
				return []byte(`{"status":400}`)
			}
			q.Query = strings.ReplaceAll(q.Query, "note=", "unknown=")
			text, _ = json.Marshal(q)
			return Answer(ctx, n, text)
		}
		a.Reconfigure(a.settings)
		a.holdWithNote("own/1", "zenith")

		past := get[adminapi.History](b, "/history?note=acme", http.StatusOK)
		isOld := func(g adminapi.Gap) bool { return g.Node == a.addr && g.Reason == adminapi.GapTooOld }
		if len(past.Records) != 0 || !slices.ContainsFunc(past.Unanswered, isOld) || !slices.ContainsFunc(past.Unknown, isOld) {
			t.Errorf("got %q with the gaps %+v and %+v, want no record, and both to name %s", notesIn(past), past.Unknown, past.Unanswered, a.addr)
		}
	})
}

func TestSearchRejectsATextThatNoNoteCanContain(t *testing.T) {
	s := newServer(t)
	for text, message := range map[string]string{
		"":                                  "the note is empty; leave it out to get all records",
		"acme\n":                            "invalid note: it has a line break or NUL in it, and a note is one line of text",
		"\xff":                              "invalid note: it is not valid UTF-8",
		strings.Repeat("a", wire.MaxNote+1): "invalid note: " + wire.CheckNote(strings.Repeat("a", wire.MaxNote+1)).Error(),
	} {
		s.wantError(http.MethodGet, "/lock/history?note="+url.QueryEscape(text), http.StatusBadRequest, message)
	}
}
