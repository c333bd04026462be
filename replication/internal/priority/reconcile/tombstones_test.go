package reconcile

import (
	"fmt"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/priority/logship"
	"github.com/caddylock/caddylock/test/nodetest"
)

func TestAllTombstonesAreSentWithinMessageLimit(t *testing.T) {
	t.Parallel()
	r := newReconciler()
	want := make(map[tombstone]bool)
	for i := range uint64(1000) {
		key := fmt.Sprintf("%0*d", 1+i%wire.MaxKey, i)
		r.tombstones.add(i+1, []byte(key), privileged)
		want[tombstone{token: i + 1, key: key}] = true
	}
	l := &logship.Link{Conn: &nodetest.Link{}}
	r.SendTombstones(&Peer{Link: l})
	for frame := range nodetest.Frames(queued(l)) {
		var msg engine.MergeMessage
		if err := oplog.ReadControl(frame[1:], &msg); err != nil {
			t.Fatal(err)
		}
		for _, past := range msg.Released {
			delete(want, tombstone{token: past.Token, key: string(past.Key)})
		}
	}
	if len(want) > 0 {
		t.Errorf("%d tombstones were not sent", len(want))
	}
}

// Clients resend tens of thousands of releases after a failover. Releases of known tokens must not
// evict the few tombstones that another node needs.
func TestResentReleasesEvictNoTombstone(t *testing.T) {
	t.Parallel()
	r := newReconciler()
	r.shards.Tokens.Start(6, 0, time.Now(), 0)
	r.KeepTombstones()
	refuse := func(token uint64, key []byte) { r.noteUnknownRelease(&lockcore.Effect{Token: token, Key: key}) }
	const last = 4 * maxTombstones
	r.shards.Tokens.Observe(lockcore.Token(5, 1, last))
	refuse(lockcore.Token(5, 1, last+1), []byte("unknown"))
	for i := range uint64(last) {
		refuse(lockcore.Token(5, 1, i), []byte("known"))
	}
	if !r.tombstones.has(lockcore.Token(5, 1, last+1), []byte("unknown"), privileged) {
		t.Error("the tombstone of the unknown token was evicted")
	}
}
