package sim

import (
	"strings"
	"testing"
)

// TestMemoryChecksCanFail hides a fault from the checks, or invents a reply.
func TestMemoryChecksCanFail(t *testing.T) {
	t.Parallel()
	invent := func(s *story) { s.w.witness.locks = []*witnessed{{key: "jobs/1", token: 1}} }
	losePower := func(s *story) {
		s.do("anna dials a")
		s.do("anna< H lock/1 active - *")
		s.do("anna> A#1 60 0 orders/1")
		s.do("anna< A#1 $1 orders/1")
		s.do("anna hangs up")
		s.do("a loses power, then b loses power")
		s.do("a starts, then b starts")
		s.do("+ 3s")
		s.do("a reports a doubt of 1m")
	}
	for _, c := range []struct {
		name, invariant string
		class           class
		cause           func(s *story)
	}{
		{"a successor lacks a promised grant", "no-loss", outages, func(s *story) {
			invent(s)
			s.w.checkWitnessed(s.running("b"))
		}},
		{"a successor lacks a grant without a doubt", "no-silent-loss", crashes, func(s *story) {
			invent(s)
			s.w.checkWitnessed(s.running("b"))
		}},
		{"a grant stays lost after a partition", "no-silent-loss", wild, invent},
		{"a grant is lost beside an erased disk that never had it", "no-silent-loss", wild, func(s *story) {
			s.do("b dies")
			invent(s)
			s.do("the disk of b is lost")
		}},
		{"a grant is lost beside a removed node that never had it", "no-silent-loss", wild, func(s *story) {
			invent(s)
			s.node("b").member = false
			s.w.memberLeft = true
			s.do("b is stopped")
		}},
		{"a grant is lost beside an unwritable manifest that names its generation", "no-silent-loss", wild, func(s *story) {
			invent(s)
			l, a := s.w.witness.locks[0], s.running("a")
			l.from, l.generation = a, a.generation
			s.do("a is reloaded with journal off")
			s.do("+ 1s")
			s.do("the disk of a fails, then b dies")
			s.do("+ 1s")
			s.do("a logs served-not-stored")
			l.unrecorded = s.w.isUnrecorded(l)
		}},
		{"a node lacks a grant of which only its peer is unaware", "no-silent-loss", crashes, func(s *story) {
			invent(s)
			s.do("b dies, then the disk of b is lost, then b starts")
			s.w.checkWitnessed(s.running("a"))
			s.w.witness.locks = nil
		}},
		{"a doubt ends before the lost lease", "no-silent-loss", crashes, func(s *story) {
			losePower(s)
			invent(s)
			s.w.checkWitnessed(s.running("a"))
		}},
		{"a doubt has no fault behind it", "no-false-doubt", crashes, func(s *story) {
			losePower(s)
			s.node("a").disk.lossy, s.node("b").disk.lossy = false, false
		}},
		{"a node serves without a lock that it had at its crash", "journal-lossless", crashes, func(s *story) {
			invent(s)
			l, a := s.w.witness.locks[0], s.running("a")
			l.askedAt = s.w.now
			s.w.noteCrash(a)
			s.w.restartModel.witnessedAtCrash = []*witnessed{l}
			s.w.checkOwnLocks(a)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := newStory(t, 1)
			s.do("the cluster is a, b")
			s.w.plan.class = c.class

			c.cause(s)
			s.w.checkMemory()
			if err := s.w.failure; err == nil || !strings.HasPrefix(err.Error(), c.invariant) {
				t.Errorf("got %v, want a violation of %s", err, c.invariant)
			}
		})
	}
}

func TestRestartMayLackOnlyWhatItsRunningAsyncStandbysLack(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		change  func(s *story)
		has     bool
		excused bool
	}{
		"the standby lacks the lock": {change: func(*story) {}, excused: true},
		"the standby has it":         {change: func(*story) {}, has: true},
		"the standby has ended":      {change: func(s *story) { s.do("b dies, then b starts") }},
		"the disk was sound":         {change: func(s *story) { s.node("a").disk.lossy = false }},
		"replies wait for standbys":  {change: func(s *story) { s.node("a").options.Sync = true }},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t, 1)
			s.do("the cluster is a, b")
			s.node("a").disk.lossy = true
			s.w.noteCrash(s.running("a"))
			c.change(s)
			if got := s.w.excusesAsyncLoss(s.node("a"), func(nodeCopy) bool { return c.has }); got != c.excused {
				t.Errorf("excused is %v, want %v", got, c.excused)
			}
		})
	}
}

// A node that waits in doubt overwrites its standby's copy before it serves.
func TestRestartMayNotLackWhatItsStandbyHadAtTheCrash(t *testing.T) {
	t.Parallel()
	s := newStory(t, 1)
	s.do("the cluster is a, b")
	s.w.plan.class = crashes
	s.do("anna dials a")
	s.do("anna< H lock/1 active - *")
	s.do("anna> A#1 60 0 orders/1")
	s.do("anna< A#1 $1 orders/1")
	s.do("+ 1s")
	a := s.running("a")
	held, _, _ := s.running("b").node.Lock("orders/1")
	s.w.witness.locks = []*witnessed{{key: "orders/1", token: held.Token, askedAt: s.w.now}}
	s.node("a").disk.lossy = true
	s.w.noteCrash(a)

	for _, p := range s.w.processes() {
		p.node.Parts().Shards.Clear()
	}
	s.w.checkOwnLocks(a)
	if err := s.w.failure; err == nil || !strings.HasPrefix(err.Error(), "journal-lossless") {
		t.Errorf("got %v, want a violation of journal-lossless", err)
	}
}

func TestErasedDiskExcusesOnlyTheLocksThatWentWithIt(t *testing.T) {
	t.Parallel()
	s := newStory(t, 1)
	s.do("the cluster is a, b")
	c := &s.w.witness
	c.machine = s.newMachine("witness")
	c.acquire(s.running("a"), func() {})
	s.do("+ 100ms")
	s.do("a cannot reach b")
	c.acquire(s.running("a"), func() {})
	s.do("+ 100ms")
	s.do("a loses power, then the disk of a is lost")
	s.do("+ 3s")

	s.w.checkMemory()
	if s.w.failure != nil || s.w.exemptions[exemptUntraceable] != 1 {
		t.Errorf("got %v and the exemptions %v, want an untraceable lock", s.w.failure, s.w.exemptions)
	}
	if c.locks[0].untraceable {
		t.Error("the lock that b has taken over is excused too")
	}
}

func TestUnwritableManifestExcusesOnlyTheLocksOfAnUnrecordedGeneration(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		beforeCrash string
		excused     bool
	}{
		"the disk stays broken":         {"+ 1s", true},
		"the manifest is written later": {"the disk of a works again", false},
		"a peer records the generation": {"b starts", false},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStory(t, 1)
			s.do("options replication sync, journal off")
			s.do("the cluster is a, b")
			witness := &s.w.witness
			witness.machine = s.newMachine("witness")
			witness.acquire(s.running("a"), func() {})
			s.do("+ 100ms")
			s.do("a dies, then b dies")
			s.do("a starts")
			s.do("the disk of a fails")
			s.do("+ 61s")

			witness.acquire(s.running("a"), func() {})
			s.do(c.beforeCrash)
			s.do("+ 3s")
			s.do("a dies")
			if witness.locks[0].unrecorded {
				t.Error("the lock of the first generation is excused")
			}
			if got := witness.locks[1].unrecorded; got != c.excused {
				t.Errorf("the lock of the second generation is excused: %t, want %t", got, c.excused)
			}
		})
	}
}
