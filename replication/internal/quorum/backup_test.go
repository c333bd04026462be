package quorum_test

import (
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/test/memdisk"
)

// newToken takes a key for a moment, and returns its token.
func (h *host) newToken() uint64 {
	c := h.dial()
	c.send("A#1 0.1 0 k")
	h.w.until("the key is granted", func() bool { return c.grants() == 1 })

	var grant wire.Reply
	if err := wire.ParseReply([]byte(strings.TrimSpace(c.replies.String())), &grant); err != nil {
		h.w.t.Fatal(err)
	}
	return grant.Token
}

// restartFrom restarts all nodes with copies of the given disks.
func (w *world) restartFrom(disks ...*memdisk.Dir) {
	for _, h := range w.hosts() {
		h.kill()
	}
	w.run(5 * time.Second)

	for i, h := range w.hosts() {
		h.disk = disks[i].Clone()
		h.start()
	}
	w.awaitSync()
}

func TestTokensGrowAfterAllNodesAreRestoredFromBackup(t *testing.T) {
	t.Parallel()
	w := newWorld(t, env.Sizes{})
	backup := []*memdisk.Dir{w.a.disk.Clone(), w.b.disk.Clone(), w.c.disk.Clone()}
	for range 3 {
		w.restartFrom(w.a.disk, w.b.disk, w.c.disk)
	}
	before := w.a.newToken()

	w.restartFrom(backup...)
	if after := w.a.newToken(); after <= before {
		t.Errorf("got the token %d after %d", after, before)
	}
}
