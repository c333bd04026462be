package copies

import "testing"

// The twin has no quorum.
func TestStandbyPassesOnTheLocksOfItsQuorumToANodeThatServedOutsideIt(t *testing.T) {
	t.Parallel()
	const quorum = 77
	before := Ancestor{Generation: 10, LogID: 10}
	inQuorum := Ancestor{Generation: 12, LogID: quorum, Index: 5}
	after := Ancestor{Generation: 14, LogID: 14}

	for name, c := range map[string]struct {
		active Lineage
		want   bool
	}{
		"served outside the quorum":  {Lineage{before, after}, true},
		"went on from the quorum":    {Lineage{before, inQuorum, after}, false},
		"does not reach back so far": {Lineage{after}, false},
	} {
		active := Peer{Described: true, Copy: Copy{Lineage: c.active}}
		if got := active.NeedsStandbyCopy(Lineage{before, inQuorum}, false, quorum); got != c.want {
			t.Errorf("the active node %s: got %t, want %t", name, got, c.want)
		}
	}
}

// A node that is founding a quorum describes no copy, so it looks new even if it has had later locks.
func TestPeerThatDescribesNoCopyIsNoWitness(t *testing.T) {
	t.Parallel()
	for _, described := range []bool{false, true} {
		p := &Peer{Addr: "b", Heard: true, Described: described}
		v := &View{Standing: &Standing{Gap: Gap{Have: 7, Peers: []string{"b"}}}, Listed: []string{"b"}, Linked: []*Peer{p}}
		v.Compare(p)
		if inDoubt := v.Doubt != nil; inDoubt == described {
			t.Errorf("the peer has described its copy: %t; got the doubt %+v", described, v.Doubt)
		}
	}
}
