package replication

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestQuorumRefusesReloadsThatEndangerIt(t *testing.T) {
	t.Parallel()
	nodes := newJournaledCluster(t, 4, withQuorum)
	startAll(t, nodes)
	h, n, all := holdLocks(t, nodes, 3), nodes[0], nodes[0].peers
	for _, gone := range nodes[2:] {
		gone.kill()
	}
	n.awaitStatus("misses two voters", func(s Status) bool { return s.Quorum.Reachable == 2 })
	for want, change := range map[string]func(*Settings){
		"could grant the same keys alone":  func(s *Settings) { s.Cluster.Peers, s.Options.Quorum = nil, false },
		"to change its address":            func(s *Settings) { s.Cluster.Advertise = all[1] },
		"only 1 of the remaining 2 voters": func(s *Settings) { s.Cluster.Peers = []string{all[0], all[2], "127.0.0.1:1"} },
		"only 1 of the remaining 3 voters": func(s *Settings) { s.Cluster.Peers = slices.Delete(slices.Clone(all), 1, 2) },
	} {
		s := n.settings()
		change(&s)
		if err := n.node.CheckReload(s); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
	nodes[2].start()
	h.acquire()
	h.expectHeldAt(n)
}

func TestForcedReleaseNeedsTheMajority(t *testing.T) {
	t.Parallel()
	nodes := startQuorum(t, 3)
	h := holdLocks(t, nodes, 2)
	if _, err := nodes[0].node.ForceRelease(h.locks[1].Key(), h.locks[1].Token()); err != nil {
		t.Fatal(err)
	}
	h.locks = h.locks[:1]
	nodes[0].losePower()
	awaitSettled(t, nodes[1], nodes[2])
	h.expectHeldAt(nodes[1])
	nodes[2].kill()
	if _, err := nodes[1].node.ForceRelease(h.locks[0].Key(), h.locks[0].Token()); !errors.Is(err, ErrNotActive) {
		t.Errorf("without a majority: got %v, want ErrNotActive", err)
	}
}
