package client

import (
	"context"
	"time"

	"github.com/caddylock/caddylock/client/internal/settings"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func withNote(note *settings.Note) LockOption {
	return func(o *lockOptions) error {
		o.note = note
		return nil
	}
}

// attachNote gives an attempt the note if its server takes one. The lock matters more than its note, so an
// older server gets the acquire without it.
func attachNote(req *wire.Request, note *settings.Note, serverTakesNotes bool) {
	note.Dropped.Store(!serverTakesNotes)
	req.Note = nil
	if serverTakesNotes {
		req.Note = &note.Text
	}
}

// ownAbilities returns the abilities that the client names to a server.
func (c *Client) ownAbilities() string {
	if c.opts.wantsDetails {
		return wire.AbilityFacts + " " + wire.AbilityDetails
	}
	return wire.AbilityFacts
}

// maxLease implements [settings.CommandAPI.MaxLease].
func (c *Client) maxLease(ctx context.Context) time.Duration {
	ic := idempotentCall{op: wire.OpCan, key: c.ownAbilities(), client: c}
	res, _ := ic.runAsOp(ctx) // A failure has no details.
	return res.detailsOrZero().MaxLease
}

func (r *result) detailsOrZero() wire.Details {
	if r.details == nil {
		return wire.Details{}
	}
	return *r.details
}
