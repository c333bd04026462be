package shards

import (
	"math/bits"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// A failure is recent until recentRuns later jobs have ended on its member, or until none has failed there
// for failureMemory.
const (
	recentRuns    = 50
	failureMemory = 24 * time.Hour
)

// member is what a shard remembers about a key while it belongs to a pool. Overlapping pools share it.
type member struct {
	pools int
	// lastUse is the value of Pools.uses at the latest grant or failure. Among members with equally many
	// holders, the smallest goes first. A failure counts because the retry of a long job would otherwise
	// get the same member, whose grant is the oldest.
	lastUse uint64
	// grantedBy is the name of the pool that made the latest grant.
	grantedBy []byte
	// loosest is [lockcore.Demand.Loosest] of that grant.
	loosest lockcore.Limit
	// outcomes is nil until a client has reported one.
	outcomes *outcomes
}

// outcomes says how the latest jobs on a member ended.
type outcomes struct {
	Failures
	// failed has a bit for each run, the lowest for the latest.
	failed uint64
	// token is the token of the latest run, because a client may resend its final renewal.
	token uint64
}

// Failures says how many of the latest jobs on a member have failed.
type Failures struct {
	Failed, Runs int
	// Last is the time of the latest failure, and Outcome its outcome.
	Last    time.Time
	Outcome wire.Outcome
}

// countMembers adds change to the number of pools that each member of p belongs to.
func (ps *Pools) countMembers(p *pool, change int) {
	for _, key := range p.keys {
		s := ps.set.Of([]byte(key))
		s.mu.Lock()
		if s.members == nil {
			s.members = make(map[string]*member)
		}
		if s.members[key] == nil {
			s.members[key] = new(member)
		}

		s.members[key].pools += change
		if s.members[key].pools == 0 {
			delete(s.members, key)
		}
		if len(s.members) == 0 {
			s.members = nil
		}
		s.mu.Unlock()
	}
}

// lastUse returns [member.lastUse], or 0 if the key's pool was forgotten. The caller holds the mutex.
func (s *Shard) lastUse(key []byte) uint64 {
	if m := s.members[string(key)]; m != nil {
		return m.lastUse
	}
	return 0
}

// noteGrant records that a pool has granted a member. The caller holds the mutex, and that of the pools.
func (s *Shard) noteGrant(key, pool []byte, d *lockcore.Demand) {
	m := s.members[string(key)]
	m.lastUse = s.set.Pools.uses.Add(1)
	m.grantedBy = pool
	m.loosest = d.Loosest()
}

// NoteOutcome records how a job ended, if its key is the member of a pool. The caller holds the mutex.
func (s *Shard) NoteOutcome(key []byte, token uint64, outcome wire.Outcome) {
	m := s.members[string(key)]
	if m == nil {
		return
	}
	now := s.set.env.Wall()
	if m.outcomes == nil || m.outcomes.outdated(now) {
		m.outcomes = new(outcomes)
	}
	o := m.outcomes
	if o.token == token {
		return
	}

	o.token = token
	o.failed = (o.failed << 1) % (1 << recentRuns)
	if outcome.Failed() {
		o.failed |= 1
		o.Last, o.Outcome = now, outcome
		m.lastUse = s.set.Pools.uses.Add(1)
	}
	o.Runs = min(o.Runs+1, recentRuns)
	o.Failed = bits.OnesCount64(o.failed)
}

func (o *outcomes) outdated(now time.Time) bool {
	return o.Failed > 0 && now.Sub(o.Last) >= failureMemory
}

// failuresOf returns the recent failures of a member.
func (ps *Pools) failuresOf(key string) Failures {
	s := ps.set.Of([]byte(key))
	s.mu.Lock()
	defer s.mu.Unlock()
	m := s.members[key]
	if m == nil || m.outcomes == nil || m.outcomes.outdated(ps.set.env.Wall()) {
		return Failures{}
	}
	return m.outcomes.Failures
}

func (ps *Pools) hasFailures(key string) bool { return ps.failuresOf(key).Failed > 0 }
