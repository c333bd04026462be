package sim

import (
	"time"

	"github.com/caddylock/caddylock/replication"
)

func (s *story) journalIsEmptied(args []string) {
	for _, name := range []string{"segment-0", "segment-1"} {
		s.node(args[0]).disk.journal.Put(name, nil)
	}
	s.w.diskFailed = true
}

// filesPrecedeTheManifest leaves the files that release 0.3 has written too. Without its note "served", a killed
// node would rightly wait, because it has lost its manifest.
func (s *story) filesPrecedeTheManifest(args []string) {
	dir := s.node(args[0]).disk.journal
	dir.Before(func(_, _ string) {})
	if dir.Remove("manifest") == nil { // A new node has none.
		dir.Put("served", nil)
	}
}

func (s *story) expectDoubt(args []string) {
	node := s.running(args[0]).node
	got := "is not"
	if doubt := node.Status().Doubt; doubt.Waits() && !node.Serving() {
		got = "waits"
	} else if doubt != nil && node.Serving() {
		got = "serves"
	} else if doubt != nil {
		got = "follows"
	}
	if got != args[1] {
		s.fail("%s %s in doubt", args[0], got)
	}
}

func (s *story) expectDoubtLength(args []string) {
	doubt := s.running(args[0]).node.Status().Doubt
	if doubt == nil || doubt.Lasts.Round(time.Minute) != s.duration(args[1]) {
		s.fail("%s has the doubt %+v", args[0], doubt)
	}
}

func (s *story) operatorRecovers(args []string) {
	p := s.running(args[0])
	p.call(func() {
		s.w.restartModel.crashed = nil
		if _, err := p.node.Recover(replication.RecoveryRequest{}); err != nil {
			s.fail("%v", err)
		}
	})
}
