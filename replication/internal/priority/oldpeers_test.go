package priority_test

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
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/role"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// A fake peer is old, unless its last heartbeat came from claimUpgraded or announce.

// claimUpgraded sends the heartbeat of a standby that reads shared locks.
func claimUpgraded(p *hosttest.FakePeer, t *testing.T, h *hosttest.Host, oldPeers ...string) {
	t.Helper()
	p.SendControl(t, engine.ControlMessage{
		Message:   role.Message{Heartbeat: &role.Heartbeat{Role: role.Standby, Peers: h.Cluster.Peers}},
		Abilities: engine.Abilities{ReadsShared: true, OldPeers: oldPeers},
	})
}

func crash(p *hosttest.FakePeer) {
	p.Disconnect()
	p.Events.DialFailed(p.Peer, peer.Refused, syscall.ECONNREFUSED)
}

// receiveAsOld fails if the node sends a shared lock. It counts the frames of each kind, and
// returns the tokens in snapshots and grants.
func receiveAsOld(p *hosttest.FakePeer, t *testing.T) (kinds map[oplog.Kind]int, tokens []string) {
	t.Helper()
	kinds = make(map[oplog.Kind]int)
	for frame := range nodetest.Frames(p.Receive()) {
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
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		peers := hosttest.WithStandbys(t, h, hosttest.PeerAddr, hosttest.SecondPeerAddr)
		old, witness, c := peers[0], peers[1], h.Connect()
		for _, step := range []struct {
			name    string
			do      func()
			refused bool
		}{
			{"is linked", func() { claimUpgraded(witness, t, h) }, true},
			{"has just lost its link", old.Disconnect, true},
			{"is dead", func() { crash(old) }, false},
			{"is heard by another node", func() { claimUpgraded(witness, t, h, hosttest.PeerAddr) }, true},
			{"is confused with this node", func() { claimUpgraded(witness, t, h, hosttest.SelfAddr) }, false},
			{"has sent no heartbeat yet", func() { old.Events.Up(old) }, false},
			{"was upgraded", func() { claimUpgraded(old, t, h); claimUpgraded(witness, t, h, hosttest.PeerAddr) }, false},
		} {
			step.do()
			reply, isOld := c.Call("A 60/* try k"), h.Node.Status().Peers[1].Old
			if refused := reply == "E A old-peer k"; refused != step.refused || isOld != step.refused {
				t.Errorf("the peer %s: got %q, old = %t; want both refused and old = %t", step.name, reply, isOld, step.refused)
			}
		}
	})
}

func TestOldPeerGetsItsCopyAfterTheSharedLocks(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		old, c := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0], h.Connect()
		position := h.Node.Parts().Sender.Position() // The log still continues this copy.
		crash(old)
		shared, exclusive := c.Acquire("60/2", "k"), c.Acquire("60", "x")
		old.Events.Up(old)
		old.ClaimStandby(t, h)
		old.SendFrame(t, oplog.AppendJoin(nil, oplog.JoinFrame{Generation: position.Generation, Position: position}))
		time.Sleep(2 * time.Second)
		if kinds, _ := receiveAsOld(old, t); kinds[oplog.Begin] != 0 || h.Logged("copy-withheld") != 1 {
			t.Errorf("got frames %v and warnings %q, want no copy and one warning", kinds, h.Warnings())
		}
		if p := h.Node.Status().Peers[1]; !p.CopyWithheld || p.Synced || !strings.Contains(p.Trouble, "older release") {
			t.Errorf("got status %+v, want a withheld copy", p)
		}
		if err := h.Node.RequestHandoff(replication.HandoffRequest{}); err == nil || !strings.Contains(err.Error(), "older release") {
			t.Errorf("handoff: got %v, want an error that names the release", err)
		}

		c.Call("R " + shared + " k")
		time.Sleep(2 * time.Second)
		if _, tokens := receiveAsOld(old, t); !slices.Equal(tokens, []string{exclusive}) || old.Closed.Load() {
			t.Errorf("got a copy with %v, link closed = %t; want %s", tokens, old.Closed.Load(), exclusive)
		}
	})
}

func TestJoinOfOldPeerRacesWithSharedAcquire(t *testing.T) {
	t.Parallel()
	for range 20 {
		hosttest.Bubble(t, func(t *testing.T) {
			h := hosttest.PatientHost(t)
			old, c := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0], h.Connect()
			crash(old)
			old.Events.Up(old)
			var joining sync.WaitGroup
			joining.Go(func() { old.ClaimStandby(t, h); old.Join(t, h.Node) })
			reply := c.Call("A 60/* try k")
			joining.Wait()
			if kinds, _ := receiveAsOld(old, t); (kinds[oplog.Begin] == 1) != (reply == "E A old-peer k") {
				t.Errorf("got %q and frames %v, want either a grant or a copy", reply, kinds)
			}
		})
	}
}

func TestMergedSharedLockDoesNotReachOldFollower(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		peers := hosttest.WithStandbys(t, h, hosttest.PeerAddr, hosttest.SecondPeerAddr)
		held := hosttest.GrantedElsewhere(h)
		held.Limit = 2
		peers[1].SendGrants(t, h, held)
		if receiveAsOld(peers[0], t); !peers[0].Closed.Load() {
			t.Error("the link is open, so the peer would stay in sync without the lock")
		}
	})
}

func TestOldWinnerGetsTheGreatestHolderOfEachKey(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		h.Cluster = hosttest.ClusterOf(hosttest.PeerAddr, hosttest.SelfAddr)
		winner := hosttest.StartWithFakePeer(t, h, hosttest.NoLinks{}, h.Settings())
		crash(winner)
		poll.Until(t, "the node is active", h.Node.Serving)
		c := h.Connect()
		first := c.Acquire("60/*", "k")
		want := []string{c.Acquire("60/*", "k"), c.Acquire("60/2", "pool"), c.Acquire("60", "x")}
		winner.Lead(t, h)
		_, got := receiveAsOld(winner, t)
		if slices.Sort(got); !slices.Equal(got, want) || !h.Warned("shared-locks-lost") {
			t.Errorf("got grants %v and warnings %q, want %v and a warning about %s", got, h.Warnings(), want, first)
		}

		// On a new link, only a heartbeat can tell whether the winner was upgraded.
		winner.Disconnect()
		winner.Events.Up(winner)
		synctest.Wait()
		_, early := receiveAsOld(winner, t)
		winner.SendControl(t, role.Message{Heartbeat: &role.Heartbeat{Role: role.Active, Generation: hosttest.LeaderGeneration, Peers: h.Cluster.Peers}})
		if _, late := receiveAsOld(winner, t); len(early) != 0 || len(late) != len(want) {
			t.Errorf("got grants %v before the heartbeat and %v after it, want all after it", early, late)
		}
	})
}

func TestOldNodeIsPassedOverInAFailover(t *testing.T) {
	t.Parallel()
	nodes := hosttest.NewCluster(t, 3, func(o *replication.Options) { o.Sync, o.FailureTimeout = true, time.Minute })
	nodes[1].Start()
	nodes[2].Start()
	hosttest.AwaitSettled(t, nodes[1], nodes[2])
	nodes[1].Caller().Acquire("600/2", "k")
	nodes[0].Old = true
	nodes[0].Start()
	poll.Until(t, "the standby knows the old node", func() bool { return nodes[2].Node.Status().Peers[0].CopyWithheld })
	nodes[1].Kill()
	hosttest.AwaitSettled(t, nodes[2])
	nodes[2].Caller().Expect("A 60 try k", "T k")
}
