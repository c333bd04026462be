package quorum_test

import (
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/quorum"
)

const (
	ownLocks = 20
	allLocks = 1000
)

// midTransfer returns a quorum in which c has missed so much that it needs a snapshot. A part of
// that has arrived, and a's disk makes the rest take several failure timeouts.
func midTransfer(t *testing.T) *world {
	w := newWorld(t, env.Sizes{Part: 500})
	w.a.acquire(0, ownLocks-1)
	w.run(timeout / 4)
	w.c.kill()
	w.a.acquire(ownLocks, allLocks-1)
	w.a.diskTime = timeout / 10
	w.c.start()
	w.until("c has a part of the snapshot", func() bool { return w.c.held() > 3*ownLocks })
	if w.c.held() > allLocks/4 {
		t.Fatalf("c got %d locks at once, want one shard after the other", w.c.held())
	}
	return w
}

func (w *world) expectAllLocks() {
	w.t.Helper()
	w.awaitSync()
	for _, h := range w.hosts() {
		if err := h.node.Check(); err != nil || h.held() != allLocks {
			w.t.Errorf("%s has %d locks and the error %v, want %d", h.addr, h.held(), err, allLocks)
		}
	}
}

func TestSlowSnapshotDisturbsNoNode(t *testing.T) {
	t.Parallel()
	w := midTransfer(t)
	w.passes = func(_, _ *host, r quorum.Received) bool {
		if is(r, pb.MsgSnap) && r.First {
			t.Error("a begins another snapshot")
		}
		return true
	}
	w.until("c has all locks", func() bool { return w.c.held() == allLocks })
	if w.a.logged("quorum-stepped-down") > 0 || w.c.logged("peer-dead") > 0 {
		t.Errorf("a logs %v, and c %v", w.a.logs.All(), w.c.logs.All())
	}
	w.expectAllLocks()
}

func TestSnapshotIsReadNoFasterThanTheLinkTakesIt(t *testing.T) {
	t.Parallel()
	w := midTransfer(t)
	l := w.a.linkTo(w.c)
	l.stalled, w.a.diskTime = true, 0
	w.run(timeout / 2)
	if queued := w.a.events.Pull(l, nil, 1<<20); len(queued) > 5000 {
		t.Errorf("%d bytes wait for the link, want about one shard", len(queued))
	}
}

func TestFollowerKeepsItsOwnLocksIfTheSnapshotBreaksOff(t *testing.T) {
	t.Parallel()
	for name, interrupt := range map[string]func(*world){
		"the link ends":           func(w *world) { w.a.linkTo(w.c).end() },
		"the leader dies":         func(w *world) { w.a.kill() },
		"the leader's disk hangs": func(w *world) { w.a.diskTime = 2 * timeout },
		"only heartbeats arrive": func(w *world) {
			w.passes = func(_, to *host, _ quorum.Received) bool { return to != w.c }
		},
		"the follower restarts": func(w *world) {
			w.c.kill()
			w.c.start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := midTransfer(t)
			interrupt(w)
			w.until("c has only its own locks", func() bool {
				return w.c.node.QuorumPosition().Exact && w.c.held() > 0 && w.c.held() <= ownLocks
			})
			if w.a.diskTime, w.passes = 0, nil; w.a.node == nil {
				w.a.start()
			}
			w.expectAllLocks()
		})
	}
}

// Without b, the leader hears from no follower until the snapshot has arrived, and steps down.
func TestSnapshotOutlastsItsLeadership(t *testing.T) {
	t.Parallel()
	w := midTransfer(t)
	w.b.kill()
	w.until("a has stepped down", func() bool { return !w.a.node.Serving() })
	w.until("a leads c", func() bool { return w.a.node.Serving() && w.c.held() == allLocks })
}

func TestLeaderReplacesDamagedSnapshotInsteadOfSendingIt(t *testing.T) {
	t.Parallel()
	for name, damage := range map[string]func([]byte) []byte{
		"a changed bit": func(data []byte) []byte { data[len(data)/2] ^= 1; return data },
		"cut short":     func(data []byte) []byte { return data[:len(data)/2] },
		"too long":      func(data []byte) []byte { return append(data, 0) },
	} {
		t.Run(name, func(t *testing.T) {
			w := midTransfer(t)
			w.a.linkTo(w.c).end()
			w.a.diskTime = 0
			w.a.disk.Put("snapshot", damage(w.a.disk.Files()["snapshot"]))
			w.until("a finds the damage", func() bool { return w.a.logged("quorum-journal-failed") > 0 })
			w.expectAllLocks()
		})
	}
}
