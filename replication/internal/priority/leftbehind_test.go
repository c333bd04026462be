package priority_test

import (
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/memstorage"
)

// stopLimit is the default of shutdown_timeout.
const stopLimit = 5 * time.Second

// burstDuringFreeze grants more keys while the links are frozen for 1.5 seconds than they carry within a stop.
func (w *wiring) burstDuringFreeze(active *hosttest.ClusterNode) *pipeline {
	w.rate.Store(slowLink)
	thaw := time.Now().Add(1500 * time.Millisecond)
	w.silentUntil.Store(thaw.UnixNano())
	time.Sleep(time.Second)

	burst := &pipeline{caller: active.Caller(), prefix: strings.Repeat("k", 500), batch: 100}
	burst.run(30 * time.Millisecond)
	time.Sleep(time.Until(thaw))
	return burst
}

// leaveStandbyBehind stops the active node of a pair after such a burst. Afterwards the link is fast.
func leaveStandbyBehind(t *testing.T, active int) (stopped, standby *hosttest.ClusterNode, burst *pipeline) {
	t.Helper()
	var w wiring
	nodes := w.start(t, 2, -1)
	stopped, standby = nodes[active], nodes[1-active]
	if active != 0 {
		if err := standby.Node.RequestHandoff(replication.HandoffRequest{Keep: time.Hour}); err != nil {
			t.Fatal(err)
		}
		hosttest.AwaitSettled(t, stopped, standby)
	}

	burst = w.burstDuringFreeze(stopped)
	if err := stopped.TryStop(stopLimit); !errors.Is(err, replication.ErrStandbyBehind) || !strings.Contains(err.Error(), standby.Addr) {
		t.Errorf("the stop returned %v, want an error that names the standby", err)
	}
	w.rate.Store(0)
	return stopped, standby, burst
}

func TestStandbyThatWasLeftBehindWaitsUntilTheStoppedNodeIsBack(t *testing.T) {
	t.Parallel()
	for name, active := range map[string]int{"the first node stops": 0, "the second node stops": 1} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			stopped, standby, burst := leaveStandbyBehind(t, active)
			time.Sleep(55 * time.Second)
			if standby.Node.Serving() {
				t.Fatalf("the standby serves without %d of %d locks", burst.lostAt(standby), len(burst.granted))
			}
			if trouble := standby.Node.Status().Peers[1-active].Trouble; !strings.Contains(trouble, "for "+stopped.Addr+"; start that node again") {
				t.Errorf("the standby reports %q, want its wait and the remedy", trouble)
			}

			stopped.Start()
			time.Sleep(time.Second)
			if !stopped.Node.Serving() {
				t.Fatal("the node that has all locks does not serve")
			}
			for _, n := range []*hosttest.ClusterNode{stopped, standby} {
				if lost, doubt := burst.lostAt(n), n.Node.Status().Doubt; lost > 0 || doubt != nil {
					t.Errorf("%s lacks %d locks, and has the doubt %+v", n.Addr, lost, doubt)
				}
			}
		})
	}
}

func TestStandbyThatWasLeftBehindServesInDoubtOnceItsWaitHasEnded(t *testing.T) {
	t.Parallel()
	for name, endWait := range map[string]func(*testing.T, *hosttest.ClusterNode){
		"after a minute": func(*testing.T, *hosttest.ClusterNode) { time.Sleep(time.Minute) },
		"by a recovery": func(t *testing.T, standby *hosttest.ClusterNode) {
			if _, err := standby.Node.Recover(replication.RecoveryRequest{}); err != nil {
				t.Fatal(err)
			}
		},
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			stopped, standby, burst := leaveStandbyBehind(t, 0)
			time.Sleep(time.Second)
			endWait(t, standby)
			time.Sleep(time.Second)
			doubt := standby.Node.Status().Doubt
			if !standby.Node.Serving() || doubt == nil || !strings.Contains(doubt.Cause, "stopped before this node had its last decisions") {
				t.Fatalf("serving: %t, with the doubt %+v; want it to serve in doubt", standby.Node.Serving(), doubt)
			}

			stopped.Start()
			hosttest.AwaitSettled(t, standby, stopped)
			if lost, doubt := burst.lostAt(standby), standby.Node.Status().Doubt; lost > 0 || doubt != nil {
				t.Errorf("after the return, %d locks are lost, and the doubt is %+v", lost, doubt)
			}
		})
	}
}

func TestLossIsReportedIfTheNodeThatLeftItsStandbyBehindReturnsEmpty(t *testing.T) {
	t.Parallel()
	for name, active := range map[string]int{"the first node stops": 0, "the second node stops": 1} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			stopped, standby, _ := leaveStandbyBehind(t, active)
			time.Sleep(time.Second)
			stopped.Journal, stopped.Storage = new(memdisk.Dir), new(memstorage.Storage)
			stopped.Start()
			time.Sleep(2 * time.Second)
			first := []*hosttest.ClusterNode{stopped, standby}[active]
			if doubt := first.Node.Status().Doubt; !first.Node.Serving() || doubt == nil {
				t.Errorf("serving: %t, with the doubt %+v; want it to serve in doubt", first.Node.Serving(), doubt)
			}
		})
	}
}

func TestThirdNodeTakesOverIfOnlyTheSecondWasLeftBehind(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		var w wiring
		nodes := w.start(t, 3, 1)
		burst := w.burstDuringFreeze(nodes[0])
		nodes[0].Stop()
		time.Sleep(time.Second)
		if lost, doubt := burst.lostAt(nodes[2]), nodes[2].Node.Status().Doubt; !nodes[2].Node.Serving() || lost > 0 || doubt != nil {
			t.Errorf("serving: %t, without %d locks, with the doubt %+v", nodes[2].Node.Serving(), lost, doubt)
		}
	})
}

func TestNoStandbyWaitsAndNoStopFailsInOrdinaryMaintenance(t *testing.T) {
	t.Parallel()
	type cluster = []*hosttest.ClusterNode
	for name, c := range map[string]struct {
		size, slow int
		// play stops nodes under load, and returns the one that must serve a second later.
		play func(*testing.T, *wiring, cluster) *hosttest.ClusterNode
	}{
		"the active node stops": {2, -1, func(_ *testing.T, _ *wiring, n cluster) *hosttest.ClusterNode {
			n[0].Stop()
			return n[1]
		}},
		"a rolling restart": {3, -1, func(t *testing.T, _ *wiring, n cluster) *hosttest.ClusterNode {
			for _, node := range n {
				node.Stop()
				node.Start()
				hosttest.AwaitSettled(t, n[0], n[1:]...)
			}
			return n[0]
		}},
		"all nodes stop and start together": {3, -1, func(_ *testing.T, _ *wiring, n cluster) *hosttest.ClusterNode {
			var stops sync.WaitGroup
			for _, node := range n {
				stops.Go(node.Stop)
			}
			stops.Wait()
			for _, node := range n {
				node.Start()
			}
			return n[0]
		}},
		"the standby is down for good": {2, -1, func(_ *testing.T, w *wiring, n cluster) *hosttest.ClusterNode {
			w.silentUntil.Store(time.Now().Add(4 * time.Second).UnixNano())
			n[1].Kill()
			time.Sleep(3 * time.Second)
			n[0].Stop()
			n[0].Start()
			return n[0]
		}},
		"the standby has just been killed": {2, -1, func(_ *testing.T, _ *wiring, n cluster) *hosttest.ClusterNode {
			n[1].Kill()
			n[0].Stop()
			n[0].Start()
			return n[0]
		}},
		"a third node is far behind": {3, 2, func(_ *testing.T, w *wiring, n cluster) *hosttest.ClusterNode {
			w.rate.Store(slowLink / 50)
			time.Sleep(time.Second)
			n[0].Stop()
			return n[1]
		}},
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			var w wiring
			nodes := w.start(t, c.size, c.slow)
			load := &pipeline{caller: nodes[0].Caller(), prefix: "jobs/", batch: 1}
			var running sync.WaitGroup
			running.Go(func() { load.run(4 * time.Second) })
			time.Sleep(100 * time.Millisecond)

			active := c.play(t, &w, nodes)
			time.Sleep(time.Second)
			if !active.Node.Serving() {
				t.Errorf("%s does not serve: %+v", active.Addr, active.Node.Status())
			}
			running.Wait()
			if lost := load.lostAt(active); lost > 0 {
				t.Errorf("%d of %d locks are lost", lost, len(load.granted))
			}
		})
	}
}

func TestStandbyThatIsBehindTakesOverAtOnceAfterACrash(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		var w wiring
		nodes := w.start(t, 2, -1)
		w.burstDuringFreeze(nodes[0])
		time.Sleep(time.Second)
		nodes[0].Kill()
		time.Sleep(time.Second)
		if !nodes[1].Node.Serving() {
			t.Error("the standby does not serve")
		}
	})
}
