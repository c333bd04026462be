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
