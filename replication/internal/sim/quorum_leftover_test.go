package sim

import (
	"strings"
	"testing"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/memstorage"
)

// serveBesideQuorumLog ends a quorum. Then a grants orders/1, while its disk still has the quorum's log.
func serveBesideQuorumLog(t *testing.T) *story {
	s := newStory(t, 1)
	for _, name := range []string{"a", "b", "c"} {
		s.do(name + " has no peers")
	}
	union{mode: "quorum", order: "abc", pause: "20ms"}.unite(s)

	s.do("when a logs quorum-left: the disk of a is full")
	for _, h := range s.w.hosts {
		h.options.Quorum = false
		h.reconfigure()
	}
	s.do("+ 5s")
	s.holdAtSingle("a", "orders/1")
	return s
}

func TestClusterThatRestartsOnOutdatedQuorumLogsIsInDoubt(t *testing.T) {
	t.Parallel()
	s := serveBesideQuorumLog(t)
	s.do("a dies, then b dies, then c dies")
	s.do("the disk of a has space again")
	s.do("b starts, then c starts")
	s.do("+ 5s")

	s.do("a starts")
	s.do("+ 5s")
	s.do(s.active().name + " serves in doubt")
}

func TestOutdatedQuorumLogEndsNoWait(t *testing.T) {
	t.Parallel()
	s := serveBesideQuorumLog(t)
	s.do("a dies, then b dies, then c dies")
	s.do("the disk of a has space again")
	s.node("a").options.Journal = replication.JournalFsync

	s.do("a starts, then b starts, then c starts")
	s.do("+ 5s")
	s.do("a waits in doubt")
}

func TestStandbyMakesUpForAnOutdatedQuorumLog(t *testing.T) {
	t.Parallel()
	s := serveBesideQuorumLog(t)
	s.do("a dies")
	s.do("the disk of a has space again")

	s.do("a starts")
	s.do("+ 5s")
	s.do("usera holds orders/1")
	s.do("a is not in doubt")
	s.do("b is not in doubt")
}

func TestStateFileReplacesAnOutdatedQuorumLog(t *testing.T) {
	t.Parallel()
	s := serveBesideQuorumLog(t)
	s.do("b dies, then c dies")
	disk := s.node("a").disk
	disk.values.Repair()
	disk.journal.Before(func(_, name string) {
		disk.journal.FailWrites(nil)
		if !strings.HasPrefix(name, "manifest") {
			disk.journal.FailWrites(memstorage.ErrBroken)
		}
	})
	s.do("a is stopped")
	disk.journal.Before(func(_, _ string) {})
	s.do("the disk of a has space again")

	s.do("a starts, then b starts, then c starts")
	s.do("+ 5s")
	s.do("usera holds orders/1")
	s.do("a is not in doubt")
}
