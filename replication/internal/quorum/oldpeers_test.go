package quorum_test

import (
	"strings"
	"testing"

	"github.com/caddylock/caddylock/replication/internal/env"
)

func TestTooOldVoterGetsNoLocksUntilItIsUpgraded(t *testing.T) {
	t.Parallel()
	w := newWorld(t, env.Sizes{})
	w.c.kill()
	w.c.isOld = true
	w.c.start()
	w.a.acquire(0, 9)
	w.run(5 * timeout)

	p := w.a.node.Status().Peers[2]
	if w.c.held() != 0 || p.Linked || !strings.Contains(p.Trouble, "upgrade them together") || w.a.logged("copy-withheld") != 1 {
		t.Errorf("the old node has %d locks and the status %+v, want no lock and a refusal with the remedy", w.c.held(), p)
	}

	w.c.kill()
	w.c.isOld = false
	w.c.start()
	w.until("the upgraded node has the locks", func() bool { return w.c.held() == 10 })
}
