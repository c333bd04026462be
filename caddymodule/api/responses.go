package api

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
)

func source(n Node) Source {
	s := n.Status()
	return sourceOf(&s)
}

func sourceOf(s *replication.Status) Source {
	from := Source{Role: string(s.Role), Active: s.Active, WaitersIncomplete: s.IsCopy}
	for _, p := range s.Peers {
		if p.This {
			from.Node = p.Address
		}
	}
	return from
}

func ownerOf(o lockcore.Owner) Owner {
	return Owner{Client: o.Client, Identity: o.Identity, Address: o.Addr, ClientName: wire.ClientName(o.Client)}
}

func lockOf(l *replication.Lock) Lock {
	lock := Lock{Key: KeyOf(l.Key), Waiters: l.Waiters, LongestWait: Seconds(l.Waited), Holders: l.Holders}
	if l.Token != 0 {
		lock.Hold = &Hold{
			Token: l.Token, Holder: ownerOf(l.Holder), Sharing: sharingOf(l.Limit),
			Lease: Seconds(l.Lease), LeaseLeft: Seconds(l.Left), HeldFor: Seconds(l.Age),
			GrantedAt: time.Now().Add(-l.Age).UTC().Truncate(time.Millisecond),
		}
	}
	return lock
}

func locksOf(list []replication.Lock) []Lock {
	locks := make([]Lock, len(list))
	for i := range list {
		locks[i] = lockOf(&list[i])
	}
	return locks
}

func waitersOf(list []replication.Waiter) []Waiter {
	waiters := make([]Waiter, len(list))
	for i, w := range list {
		waiters[i] = Waiter{Owner: ownerOf(w.Owner), Waited: Seconds(w.Age), Lease: Seconds(w.Lease), Away: w.Away, Sharing: sharingOf(w.Limit)}
		if w.Left != lockcore.Forever {
			waiters[i].WaitLeft = new(Seconds(w.Left))
		}
	}
	return waiters
}
