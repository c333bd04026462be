package replication_test

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
)

func TestIncidentIsRecentForAQuarterOfAnHour(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		h.Options.Access = hosttest.OfficeRules()
		h.Start()
		defer h.MustStop()

		near, far := nodetest.Pipe()
		h.Serve(far)
		nodetest.NewCaller(t, near).Expect("A 60 try unlisted", "E A denied unlisted")

		for i, want := range []uint64{1, 1, 1, 0} {
			stats, status := h.Node.Stats(), h.Node.Status()
			if got := h.Node.RecentIncidents(&stats, &status).Denied; got != want {
				t.Errorf("after %d minutes: got %d recent denials, want %d", 6*i, got, want)
			}
			time.Sleep(6 * time.Minute)
		}
	})
}
