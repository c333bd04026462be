package replication

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/priority"
	"github.com/caddylock/caddylock/replication/internal/upgrade"
	"github.com/caddylock/caddylock/replication/role"
	"github.com/caddylock/caddylock/test/nodetest"
)

// A fake peer is old, unless its last heartbeat came from claimUpgraded or announce.

// claimUpgraded sends the heartbeat of a standby that reads shared locks.
func (p *fakePeer) claimUpgraded(t *testing.T, h *host, oldPeers ...string) {
	t.Helper()
	p.sendControl(t, priority.ControlMessage{
		Message:   role.Message{Heartbeat: &role.Heartbeat{Role: role.Standby, Peers: h.cluster.Peers}},
		Abilities: upgrade.Abilities{ReadsShared: true, OldPeers: oldPeers},
	})
}

func (p *fakePeer) crash() {
	p.disconnect()
	p.events.DialFailed(p.Peer, peer.Refused, syscall.ECONNREFUSED)
}

// receiveAsOld fails if the node sends a shared lock. It counts the frames of each kind, and
// returns the tokens in snapshots and grants.
func (p *fakePeer) receiveAsOld(t *testing.T) (kinds map[oplog.Kind]int, tokens []string) {
	t.Helper()
	kinds = make(map[oplog.Kind]int)
	for frame := range nodetest.Frames(p.receive()) {
		var records []byte
		kind, shared := oplog.Kind(frame[0]), false
		switch kinds[kind]++; kind {
		case oplog.Entries:
			f, _ := oplog.ReadEntries(frame[1:])
			shared = oplog.HasShared(f.Raw)
		case oplog.Snapshot:
			f, _ := oplog.ReadSnapshot(frame[1:], 1<<10)
			records = f.Records
		case oplog.Grants:
			records = frame[1:]
		}
		err := oplog.ReadRecords(records, new(oplog.Owners), func(h *lockcore.Held) error {
			shared, tokens = shared || h.Limit.Shared(), append(tokens, fmt.Sprint(h.Token))
			return nil
		}, func(w *lockcore.Waiting) error { shared = shared || w.Limit.Shared(); return nil })
		if err != nil || shared {
			t.Fatalf("an old peer cannot read the frame %q (%v)", frame, err)
		}
	}
	return kinds, tokens
}

func TestSharedAcquiresAreRefusedWhileAnOldPeerLives(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		peers := withStandbys(t, h, peerAddr, secondPeerAddr)
		old, witness, c := peers[0], peers[1], h.connect()
		for _, step := range []struct {
			name    string
			do      func()
			refused bool
		}{
			{"is linked", func() { witness.claimUpgraded(t, h) }, true},
			{"has just lost its link", old.disconnect, true},
			{"is dead", old.crash, false},
			{"is heard by another node", func() { witness.claimUpgraded(t, h, peerAddr) }, true},
			{"is confused with this node", func() { witness.claimUpgraded(t, h, selfAddr) }, false},
			{"has sent no heartbeat yet", func() { old.events.Up(old) }, false},
			{"was upgraded", func() { old.claimUpgraded(t, h); witness.claimUpgraded(t, h, peerAddr) }, false},
		} {
			step.do()
			reply, isOld := c.Call("A 60/* try k"), h.node.Status().Peers[1].Old
			if refused := reply == "E A old-peer k"; refused != step.refused || isOld != step.refused {
				t.Errorf("the peer %s: got %q, old = %t; want both refused and old = %t", step.name, reply, isOld, step.refused)
			}
		}
	})
}

func TestOldPeerGetsItsCopyAfterTheSharedLocks(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		old, c := withStandbys(t, h, peerAddr)[0], h.connect()
		position := h.node.sender.Position() // The log still continues this copy.
		old.crash()
		shared, exclusive := c.Acquire("60/2", "k"), c.Acquire("60", "x")
		old.events.Up(old)
		old.claimStandby(t, h)
		old.send(t, oplog.AppendJoin(nil, oplog.JoinFrame{Generation: position.Generation, Position: position}))
		time.Sleep(2 * time.Second)
		if kinds, _ := old.receiveAsOld(t); kinds[oplog.Begin] != 0 || h.logged("copy-withheld") != 1 {
			t.Errorf("got frames %v and warnings %q, want no copy and one warning", kinds, h.warnings())
		}
		if p := h.node.Status().Peers[1]; !p.CopyWithheld || p.Synced || !strings.Contains(p.Trouble, "older release") {
			t.Errorf("got status %+v, want a withheld copy", p)
		}
		if err := h.node.RequestHandoff(HandoffRequest{}); err == nil || !strings.Contains(err.Error(), "older release") {
			t.Errorf("handoff: got %v, want an error that names the release", err)
		}

		c.Call("R " + shared + " k")
		time.Sleep(2 * time.Second)
		if _, tokens := old.receiveAsOld(t); !slices.Equal(tokens, []string{exclusive}) || old.Closed.Load() {
			t.Errorf("got a copy with %v, link closed = %t; want %s", tokens, old.Closed.Load(), exclusive)
		}
	})
}

func TestJoinOfOldPeerRacesWithSharedAcquire(t *testing.T) {
	t.Parallel()
	for range 20 {
		bubble(t, func(t *testing.T) {
			h := patientHost(t)
			old, c := withStandbys(t, h, peerAddr)[0], h.connect()
			old.crash()
			old.events.Up(old)
			var joining sync.WaitGroup
			joining.Go(func() { old.claimStandby(t, h); old.join(t, h.node) })
			reply := c.Call("A 60/* try k")
			joining.Wait()
			if kinds, _ := old.receiveAsOld(t); (kinds[oplog.Begin] == 1) != (reply == "E A old-peer k") {
				t.Errorf("got %q and frames %v, want either a grant or a copy", reply, kinds)
			}
		})
	}
}

func TestMergedSharedLockDoesNotReachOldFollower(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		peers := withStandbys(t, h, peerAddr, secondPeerAddr)
		held := grantedElsewhere(h)
		held.Limit = 2
		peers[1].sendGrants(t, h, held)
		if peers[0].receiveAsOld(t); !peers[0].Closed.Load() {
			t.Error("the link is open, so the peer would stay in sync without the lock")
		}
	})
}

func TestOldWinnerGetsTheGreatestHolderOfEachKey(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		h.cluster = clusterOf(peerAddr, selfAddr)
		winner := startWithFakePeer(t, h, noLinks{}, h.settings())
		winner.crash()
		nodetest.Eventually(t, "the node is active", h.node.Serving)
		c := h.connect()
		first := c.Acquire("60/*", "k")
		want := []string{c.Acquire("60/*", "k"), c.Acquire("60/2", "pool"), c.Acquire("60", "x")}
		winner.lead(t, h)
		_, got := winner.receiveAsOld(t)
		if slices.Sort(got); !slices.Equal(got, want) || !h.warned("shared-locks-lost") {
			t.Errorf("got grants %v and warnings %q, want %v and a warning about %s", got, h.warnings(), want, first)
		}

		// On a new link, only a heartbeat can tell whether the winner was upgraded.
		winner.disconnect()
		winner.events.Up(winner)
		synctest.Wait()
		_, early := winner.receiveAsOld(t)
		winner.sendControl(t, role.Message{Heartbeat: &role.Heartbeat{Role: role.Active, Generation: leaderGeneration, Peers: h.cluster.Peers}})
		if _, late := winner.receiveAsOld(t); len(early) != 0 || len(late) != len(want) {
			t.Errorf("got grants %v before the heartbeat and %v after it, want all after it", early, late)
		}
	})
}

func TestOldNodeIsPassedOverInAFailover(t *testing.T) {
	t.Parallel()
	nodes := newCluster(t, 3, func(o *Options) { o.Sync, o.FailureTimeout = true, time.Minute })
	nodes[1].start()
	nodes[2].start()
	awaitSettled(t, nodes[1], nodes[2])
	nodes[1].caller().Acquire("600/2", "k")
	nodes[0].old = true
	nodes[0].start()
	nodetest.Eventually(t, "the standby knows the old node", func() bool { return nodes[2].node.Status().Peers[0].CopyWithheld })
	nodes[1].kill()
	awaitSettled(t, nodes[2])
	nodes[2].caller().Expect("A 60 try k", "T k")
}
