package api

import (
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/past"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
)

func source(n Node) adminapi.Source {
	s := n.Status()
	return sourceOf(&s)
}

func sourceOf(s *replication.Status) adminapi.Source {
	from := adminapi.Source{Role: string(s.Role), Active: s.Active, WaitersIncomplete: s.IsCopy}
	for _, p := range s.Peers {
		if p.This {
			from.Node = p.Address
		}
	}
	return from
}

func ownerOf(o lockcore.Owner) adminapi.Owner { return past.OwnerOf(o) }

// absenceNode is a [Node] that knows which holders are disconnected.
type absenceNode interface {
	AbsenceOf(holder *lockcore.Owner) *replication.Absence
}

var _ absenceNode = (*replication.Node)(nil)

func (v *view) absenceOf(holder *lockcore.Owner) *adminapi.Absence {
	if node, ok := v.node.(absenceNode); ok {
		if a := node.AbsenceOf(holder); a != nil {
			return &adminapi.Absence{For: adminapi.Seconds(a.For), IsLeast: a.IsLeast}
		}
	}
	return nil
}

func (v *view) lockOf(l *replication.Lock) adminapi.Lock {
	lock := adminapi.Lock{Key: adminapi.KeyOf(l.Key), Waiters: l.Waiters, LongestWait: adminapi.Seconds(l.Waited), Holders: l.Holders}
	if l.Token != 0 {
		lock.Hold = &adminapi.Hold{
			Token: l.Token, Holder: ownerOf(l.Holder), Sharing: sharingOf(l.Limit),
			Lease: adminapi.Seconds(l.Lease), LeaseLeft: adminapi.Seconds(l.Left), HeldFor: adminapi.Seconds(l.Age),
			GrantedAt: time.Now().Add(-l.Age).UTC().Truncate(time.Millisecond), Finished: l.Final,
			Disconnected: v.absenceOf(&l.Holder),
		}
	}
	return lock
}

func (v *view) locksOf(list []replication.Lock) []adminapi.Lock {
	locks := make([]adminapi.Lock, len(list))
	for i := range list {
		locks[i] = v.lockOf(&list[i])
	}
	return locks
}

// DoubtOf converts a node's doubt, which may be nil.
func DoubtOf(d *replication.Doubt) *adminapi.Doubt {
	if d == nil {
		return nil
	}
	return &adminapi.Doubt{Since: d.Since.UTC().Truncate(time.Millisecond), Cause: d.Cause, Wait: adminapi.Seconds(d.Wait)}
}

func journalOf(j replication.JournalStatus) adminapi.Journal {
	return adminapi.Journal{Mode: j.Mode, Bytes: j.Bytes, Error: j.Error, Stalled: j.Stalled, Replaced: j.Replaced, Slow: j.Slow}
}

func quorumOf(q *replication.QuorumStatus) *adminapi.Quorum {
	if q == nil {
		return nil
	}
	return &adminapi.Quorum{Term: q.Term, Voters: q.Voters, Reachable: q.Reachable, Needed: q.Needed, Majority: q.Majority, Error: q.Trouble}
}
