package history_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

func TestReleaseIsRecordedWithWhoEndedItAndWhetherItFailed(t *testing.T) {
	t.Parallel()
	// Ann acquires the key. Only "job" is monitored.
	for _, c := range []struct{ key, acquire, releaser, release, want string }{
		{"k", "A", "ann", "R", ""},
		{"k", "A", "other-runner", "R", ""},
		{"k", "A", "ann", "R+outcome=1", ""},
		{"k", "A", "bob", "R+manual", "released by bob incident"},
		{"k", "A", "ann", "R+manual", "released by ann"},
		{"k", "A+note=x", "ann", "R", "released"},
		{"k", "A+note=x", "bob", "R", "released by bob"},
		{"k", "A+note=x", "bob", "R+manual", "released by bob incident"},
		{"k", "A+note=x", "ann", "R+outcome=ok", "released"},
		{"k", "A+note=x", "ann", "R+outcome=1", "released failed incident"},
		{"job", "A", "other-runner", "R", "run"},
		{"job", "A+note=x", "bob", "R+manual", "run by bob incident"},
		{"job", "A+note=x", "ann", "R+outcome=1", "run failed incident"},
	} {
		for _, length := range []time.Duration{0, time.Second} {
			hosttest.Bubble(t, func(t *testing.T) {
				s := newStage(t)
				s.monitorJob()
				s.client("ann").Send(c.acquire + " 60 0 " + c.key).Take()
				pass(length)
				releaser := s.ConnectAsync()
				releaser.Send("H " + c.releaser + ".web1." + strings.Repeat("y", 22) + " 1").Take()
				releaser.Send(fmt.Sprintf("%s %d %s", c.release, s.token(c.key), c.key)).Take()

				var words []string
				for _, r := range s.records() {
					words = append(words, strings.TrimSpace(r.Kind.Event()+" "+r.Outcome.Result()))
					if r.ReleasedBy != nil {
						words = append(words, "by", nameOf(r.ReleasedBy.Client))
					}
				}
				for range s.Node.History(replication.HistoryQuery{Routine: new(false), Limit: 9}).Records {
					words = append(words, "incident")
				}
				if got := strings.Join(words, " "); got != c.want {
					t.Errorf("%+v after %s: got %q", c, length, got)
				}
			})
		}
	}
}
