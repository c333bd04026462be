package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
)

// countEvents returns how often the nodes log an event from now on. It replaces onLog.
func (o *operated) countEvents() map[string]int {
	counts := make(map[string]int)
	o.onLog = func(_ *host, event string) { counts[event]++ }
	return counts
}

// failSelfCheck gives the node's listener a certificate that has expired.
func (h *host) failSelfCheck() {
	h.proc.node.SetCertificates([]replication.Certificate{{Name: h.name, Served: true, Until: h.wall().Add(-time.Hour)}})
}

func TestSuccessorWritesASmallSnapshotAtOnceIfWritesAreAsSlowAsSyncs(t *testing.T) {
	t.Parallel()
	o := quietCluster(t, "async")
	b, writes := o.hosts[1], 0
	b.disk.syncTime = 200 * time.Millisecond
	b.onAccess = func(op, name string) {
		if op != "write" {
			return
		}
		if strings.HasPrefix(name, "snapshot") {
			writes++
		}
		b.proc.sleep(b.disk.syncTime)
	}

	began, limit := o.now, 5*time.Second
	o.hosts[0].crash(false)
	o.awaitGrant(b)
	o.must(writes == 1 && o.now-began <= limit, "got %d writes and a pause of %s, want 1 and at most %s", writes, o.now-began, limit)
}

func TestSlowSuccessorDoesNotYieldToANodeThatFailsItsSelfCheck(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"async", "sync"} {
		o := quietClusterOf(t, mode, 2)
		a, b := o.hosts[0], o.hosts[1]
		b.disk.syncTime = 700 * time.Millisecond
		events := o.countEvents()

		a.failSelfCheck()
		o.runFor(time.Minute)
		o.must(events["became-active"] == 1, "%s: got %d takeovers, want 1", mode, events["became-active"])
		o.awaitGrant(b)
	}
}

func TestSlowSuccessorYieldsPastANodeThatFailsItsSelfCheck(t *testing.T) {
	t.Parallel()
	o := quietCluster(t, "async")
	a, b, c := o.hosts[0], o.hosts[1], o.hosts[2]
	b.disk.syncTime = 700 * time.Millisecond
	events := o.countEvents()

	a.failSelfCheck()
	o.runFor(time.Minute)
	o.must(events["became-active"] == 2, "got %d takeovers, want 2", events["became-active"])
	o.awaitGrant(c)
}
