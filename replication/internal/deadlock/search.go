package deadlock

import (
	"slices"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// maxSize bounds the parties and the edges of a search, which ignores the rest. The largest search
// allocates about 60 MB (see BenchmarkLargestSearch), and one without dependent waits a few KB.
const maxSize = 100_000

// party is a set of clients that a holder may be waiting for.
type party struct {
	kind               partyKind
	identity, id, host string
}

type partyKind uint8

const (
	sameClient partyKind = iota + 1
	sameConnection
	sameName
	descendants
)

func clientOf(o *lockcore.Owner) party {
	if o.Client == "" {
		return party{kind: sameConnection, identity: o.Identity, id: o.Addr}
	}
	return party{kind: sameClient, identity: o.Identity, id: o.Client}
}

// kin has the parties of one client. Those that do not apply are zero.
type kin struct {
	client, name, descendants party
	ancestors                 [3]party
}

func kinOf(o *lockcore.Owner) kin {
	if wire.IsIndependent(o.Client) {
		return kin{}
	}
	k := kin{client: clientOf(o)}
	name, host, mark, ancestors := wire.Ancestry(o.Client)
	if name == "" {
		return k
	}
	k.name, k.descendants = party{sameName, o.Identity, name, host}, party{descendants, "", mark, host}
	for i, mark := range ancestors {
		if mark != "" {
			k.ancestors[i] = party{descendants, "", mark, host}
		}
	}
	return k
}

// search builds the graph in two passes over the stalled keys. Most waiters hold nothing that others
// wait for, and the first pass lets the second one skip them.
type search struct {
	graph
	// parties has an entry for each party that holds a key. A vertex is nil until an edge needs it.
	parties map[party]*vertex
	// lastHolder saves work, because one client often holds many keys.
	lastHolder *lockcore.Owner
	added      map[waitID]bool
}

// waitID is equal for waits that would have the same edges.
type waitID struct {
	waiter, holder *lockcore.Owner
	// key is set if the key has several holders.
	key  string
	room int
}

func newSearch() *search {
	return &search{parties: make(map[party]*vertex), added: make(map[waitID]bool)}
}

// addHolders is the first pass.
func (s *search) addHolders(stall *lockcore.Stall) {
	for _, h := range stall.Holders {
		if h.Owner == s.lastHolder || len(s.parties) >= maxSize {
			continue
		}
		s.lastHolder = h.Owner
		k := kinOf(h.Owner)
		for _, p := range []party{k.client, k.name, k.descendants} {
			if p.kind != 0 {
				s.parties[p] = nil
			}
		}
	}
}

// addWaits is the second pass.
func (s *search) addWaits(stall *lockcore.Stall) {
	key := stalledKey{Stall: stall}
	limit := lockcore.Unlimited
	for _, h := range stall.Holders {
		limit = min(limit, h.Limit)
	}
	var last lockcore.Claim
	for _, w := range stall.Waiters {
		limit = min(limit, w.Limit) // No waiter passes an earlier one.
		if w.Candidate {
			continue
		}

		repeated := w.Owner == last.Owner && w.Limit == last.Limit
		last = w
		if !repeated && int64(limit) <= int64(len(stall.Holders)) && s.edges < maxSize {
			s.addWait(&key, w, max(1, int(limit)))
		}
	}
}

// stalledKey has what the waits for one key share. Its fields are set when a wait needs them.
type stalledKey struct {
	*lockcore.Stall
	name string
	// heldBy has the clients and names of several holders.
	heldBy map[party]bool
	holds  []*vertex
}

func (k *stalledKey) isHeldBy(p party) bool {
	if len(k.Holders) == 1 {
		holder := kinOf(k.Holders[0].Owner)
		return p == holder.client || p == holder.name
	}
	if k.heldBy == nil {
		k.name, k.heldBy = string(k.Key), make(map[party]bool)
		for _, h := range k.Holders {
			holder := kinOf(h.Owner)
			k.heldBy[holder.client], k.heldBy[holder.name] = true, true
		}
	}
	return k.heldBy[p]
}

// dependents appends the parties of holders that cannot go on while w waits.
func (s *search) dependents(found []party, key *stalledKey, w lockcore.Claim) []party {
	k := kinOf(w.Owner)
	for _, p := range [...]party{k.client, k.name, k.ancestors[0], k.ancestors[1], k.ancestors[2]} {
		if _, holds := s.parties[p]; !holds {
			continue
		}
		// A party that waits for a key that it holds has threads or processes that take turns. The
		// exception is a reader that wants to write.
		upgrades := p == k.client && !w.Limit.Shared() && len(key.Holders) > 1
		if !key.isHeldBy(p) || upgrades {
			found = append(found, p)
		}
	}
	return found
}

// addWait adds a wait that is stuck if room holders of its key are.
func (s *search) addWait(key *stalledKey, w lockcore.Claim, room int) {
	dependents := s.dependents(make([]party, 0, 5), key, w)
	id := waitID{w.Owner, key.Holders[0].Owner, key.name, room}
	if len(dependents) == 0 || s.added[id] {
		return
	}
	s.added[id] = true
	wait := s.add(vertex{key: string(key.Key), claim: w, need: room})
	for _, p := range dependents {
		s.link(s.vertexOf(p), wait)
	}
	if key.holds == nil {
		key.holds = s.addHolds(key.Holders)
	}
	for _, hold := range key.holds {
		if clientOf(hold.claim.Owner) != clientOf(w.Owner) {
			s.link(wait, hold)
		}
	}
}

func (s *search) addHolds(holders []lockcore.Claim) (holds []*vertex) {
	for _, h := range holders {
		hold, k := s.add(vertex{claim: h, need: 1}), kinOf(h.Owner)
		for _, p := range slices.DeleteFunc([]party{k.client, k.descendants, k.name}, func(p party) bool { return p.kind == 0 }) {
			s.link(hold, s.vertexOf(p))
		}
		holds = append(holds, hold)
	}
	return holds
}

func (s *search) vertexOf(p party) *vertex {
	if s.parties[p] == nil {
		s.parties[p] = s.add(vertex{need: 1})
	}
	return s.parties[p]
}
