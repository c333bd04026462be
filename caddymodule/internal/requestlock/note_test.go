package requestlock

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	"github.com/caddylock/caddylock/caddymodule/internal/requestkey"
	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/testnode"
)

// wantOwnNote checks the note that the node has for the job's lock.
func (j *job) wantOwnNote(lock *client.Lock) {
	for _, holder := range j.fleet.node.Holders(lock.Key(), 0, 10).Locks {
		if holder.Token == lock.Token() && strings.HasPrefix(holder.Holder.Note, fmt.Sprintf("job %d,", j.id)) {
			return
		}
	}
	j.fleet.t.Errorf("job %d has a lock without its note", j.id)
}

func TestWaiterThatLostItsPlaceTakesNoGrantWithAnotherNote(t *testing.T) {
	for notes, want := range map[bool][]string{
		false: {"a at 0s", "a at 400ms", "a at 410ms"},
		true:  {"a at 0s", "a at 410ms", "a at 400ms"},
	} {
		tell(t, fleetOptions{notes: notes}, "a", func(f *fleet) {
			f.send(job{work: 400 * ms})
			f.takeDown("a", 100*ms)
			f.send(job{work: 10 * ms})
			f.at(110 * ms).send(job{work: 10 * ms})
			f.want(want...)
		})
	}
}

func TestWaitersWithNotesKeepTheirOrderThroughAReload(t *testing.T) {
	tell(t, fleetOptions{notes: true}, "a", func(f *fleet) {
		f.send(job{work: 400 * ms})
		f.at(1 * ms).send(job{work: 10 * ms})
		f.at(2 * ms).send(job{process: 1, work: 10 * ms})
		f.at(3 * ms).send(job{work: 10 * ms})
		f.at(100 * ms).reload(0)
		f.want("a at 0s", "a at 400ms", "a at 410ms", "a at 420ms")
	})
}

// BenchmarkRequest measures a request that finds its key free, with the work of a node in the same process.
func BenchmarkRequest(b *testing.B) {
	for _, c := range [][2]string{{"plain", ""}, {"note", "{user} {http.request.method} {http.request.uri.path}"}} {
		b.Run(c[0], func(b *testing.B) {
			l := limiterWithNode(b, c[1])
			next := caddyhttp.HandlerFunc(func(http.ResponseWriter, *http.Request) error { return nil })
			sent, server := httptest.NewRequest("POST", "/v1/chat/completions", nil), new(caddyhttp.Server)
			b.ReportAllocs()
			for b.Loop() {
				w, repl := httptest.NewRecorder(), caddy.NewReplacer()
				repl.Set("user", "alice")
				if err := l.ServeHTTP(w, caddyhttp.PrepareRequest(sent, repl, w, server), next); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func limiterWithNode(b *testing.B, noteText string) *Limiter {
	key, err := requestkey.Parse("gpu", requestkey.Hashing{})
	must(b, err)
	note, err := requestkey.ParseNote(noteText)
	must(b, err)
	node := testnode.Start(b, nil)
	l, err := New(caddy.Context{}, Settings{Key: key, Note: note, Limit: 4, Wait: testLease, Lease: testLease, MaxRequests: 100})
	must(b, err)
	b.Cleanup(l.Close)

	dial := func(context.Context, string, string) (net.Conn, error) {
		return node.Connect(replication.Caller{}), nil
	}
	c, err := l.Servers.newClient(dial, clientLog{})
	must(b, err)
	useClient(l, c)
	return l
}
