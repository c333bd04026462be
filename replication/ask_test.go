package replication_test

import (
	"bytes"
	"context"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
)

func TestLargeAnswerArrivesAndAnAbandonedQuestionEnds(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		c := startTrio(t, "quorum", nil)
		asker, asked := c.nodes[1], c.nodes[2]
		ended := make(chan struct{})
		asked.settings.Answer = func(ctx context.Context, _ *replication.Node, question []byte) []byte {
			if string(question) == "hang" {
				<-ctx.Done()
				close(ended)
			}
			return bytes.Repeat(question, 1<<20)
		}
		asked.Reconfigure(asked.settings)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if answer, err := asker.Ask(ctx, trioAddrs[2], []byte("x")); len(answer) != 1<<20 || err != nil {
			t.Errorf("got %d bytes (%v), want 1 MiB", len(answer), err)
		}
		if _, err := asker.Ask(ctx, trioAddrs[2], []byte("hang")); err == nil {
			t.Error("an unanswered question returned no error")
		}
		<-ended
	})
}

func TestEveryNodeShowsADeadlockAndOneRecordsIt(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"async", "quorum"} {
		hosttest.BubbleRun(t, mode, func(t *testing.T) {
			c := startTrio(t, mode, func(o *replication.Options) { o.ClientTimeout = time.Hour })
			holder := func(key string) *nodetest.Caller {
				caller := nodetest.NewCaller(t, c.nodes[0].Connect(replication.Caller{}))
				caller.Greet("the-holder-of-key-"+key, 1)
				caller.Acquire("600", key)
				return caller
			}
			ann, bob := holder("a"), holder("b")
			defer ann.HangUp()
			defer bob.HangUp()
			ann.Send("A#1 60 10 b")
			bob.Send("A#1 60 10 a")

			for _, want := range []int{0, 1, 0} {
				time.Sleep(4 * time.Second)
				for i, n := range c.nodes {
					if got := n.Stats().Deadlocks; len(got) != want {
						t.Errorf("node %d: got %+v, want %d circles", i, got, want)
					}
				}
			}
			for i, n := range c.nodes {
				if got := n.History(replication.HistoryQuery{Events: []string{"deadlock"}, Limit: 9}).Records; (len(got) > 0) != (i == 0) {
					t.Errorf("node %d has %d records", i, len(got))
				}
			}
		})
	}
}

func TestQuestionOutlivesTheEndOfTheKeptConnection(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		var breaks atomic.Bool
		c := startTrioWith(t, "async", func(_ int, s *replication.Settings) {
			s.Answer = func(_ context.Context, _ *replication.Node, question []byte) []byte { return question }
			beforeQuestions(s, func(string) error {
				if breaks.Swap(false) { // The peer's machine has restarted, and nothing has said so yet.
					return syscall.ECONNRESET
				}
				return nil
			})
		})
		time.Sleep(time.Second / 2)

		before := c.accepted()
		for i, wantDials := range []int32{0, 1, 1} {
			breaks.Store(i == 1)
			answer, err := c.nodes[1].Ask(t.Context(), trioAddrs[2], []byte("echo"))
			if dials := c.accepted() - before; string(answer) != "echo" || dials != wantDials {
				t.Errorf("question %d: got %q (%v) after %d dials, want %d", i, answer, err, dials, wantDials)
			}
		}
	})
}
