package shards

import (
	"context"

	"github.com/caddylock/caddylock/lockcore"
)

// OwnerFilter selects clients.
type OwnerFilter interface {
	// Selects reports whether the client is selected. It runs under a shard's mutex, so it must not
	// block or call the node.
	Selects(o *lockcore.Owner) bool
}

// maxKnownOwners bounds the memory of a selection.
const maxKnownOwners = 1 << 16

// selection applies a Listing to one shard after the other.
type selection struct {
	Listing
	// held has the keys of the current shard that the Holder filter selects.
	held map[string]struct{}
	// known has the answers of the filter.
	known map[*lockcore.Owner]bool
}

// enter prepares for the keys of a shard, and reports whether any of them can match.
func (sel *selection) enter(ctx context.Context, s *Shard) bool {
	if sel.Holder == nil {
		return true
	}
	sel.held = make(map[string]struct{})
	for page := 0; page >= 0 && ctx.Err() == nil; {
		s.read(func(t *lockcore.Table, _ lockcore.Instant) {
			page = t.HeldBy(page, sel.selects, func(key []byte) { sel.held[string(key)] = struct{}{} })
		})
	}
	return len(sel.held) > 0 || ctx.Err() != nil // The caller's next step returns the error.
}

func (sel *selection) selects(o *lockcore.Owner) bool {
	selected, ok := sel.known[o]
	if !ok {
		if sel.known == nil || len(sel.known) == maxKnownOwners {
			sel.known = make(map[*lockcore.Owner]bool)
		}
		selected = sel.Holder.Selects(o)
		sel.known[o] = selected
	}
	return selected
}

func (sel *selection) matches(key []byte, held, waited bool) bool {
	if _, ok := sel.held[string(key)]; !ok && sel.Holder != nil {
		return false
	}
	return sel.Listing.matches(key, held, waited)
}
