package store

import (
	"time"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/copies"
)

// A private node only limits the requests of its own process: see [config.Options.Private]. Its owner may not know of
// it, and copies its files together with Caddy's certificates. It keeps and honours locks like any node, because its
// data may belong to a lock server that has started without its listener. It differs in two ways:
//
//   - It goes on granting when it cannot write. The recorder still tracks whether it is stale, so a door stalls the
//     node at once.
//   - It waits for one lease of its requests where another node waits for max_lease, unless the manifest's writer had
//     a door. A manifest from before 0.19 does not tell, so its writer counts as one with a door.
//
// The lost locks may be a lock server's after all, so the doubt outlasts the short wait. The status leaves it out until
// the node gets a door, because it concerns no request. What a door does then depends on the manifest:
//
//   - If that was missing or damaged, nothing tells who wrote the data. The door waits for the rest of the doubt, also
//     after a restart.
//   - Otherwise the data is a site's, and only its original can have got a door since the copy. The door serves at
//     once, as it would in an empty directory.

func (r *Recorder) isPrivate() bool { return r.env.Options().Private() }

// shortenWait applies the wait of a private node to a verdict. saved may be nil.
func (s *Store) shortenWait(v *verdict, e evidence, f *Found, saved *State) {
	hadDoor := e.peers || (f.hasManifest && !f.manifest.Doorless)
	if hadDoor || !s.Journal.isPrivate() {
		return
	}

	lease := max(s.env.Options().RequestLease, f.manifest.LongestLease, e.leases.unsaved, longestLeaseOf(saved))
	if v.wait <= lease {
		return
	}

	v.wait = lease
	if !f.hasManifest {
		s.manifest.change(func(m *manifest) { m.ShortWait = true })
	}
}

// endsWithItsWait reports whether the rest of the doubt concerns only a door that the node does not have. A
// private node with a journal waits for every slot that it may have lost.
func (d *Doubts) endsWithItsWait() bool {
	o := d.env.Options()
	return o.Private() && o.Journal != config.JournalOff
}

// longestLeaseOf returns 0 for a state that is nil, or has no holders.
func longestLeaseOf(saved *State) (longest time.Duration) {
	if saved == nil {
		return 0
	}
	for i := range saved.Held {
		longest = max(longest, saved.Held[i].Lease)
	}
	return longest
}

// FollowDoors applies a change of [config.Options.RequestLease], or of the journal's mode. It does not block.
func (s *Store) FollowDoors() {
	o := s.env.Options()
	if s.manifest.get().ShortWait && !o.Private() {
		s.Doubts.Apply((*copies.Standing).WaitToEnd)
		s.manifest.update(func(m *manifest) { m.ShortWait = false })
	}
	s.manifest.update(func(m *manifest) { m.Doorless = o.RequestLease > 0 })
}
