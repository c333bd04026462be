package oplog

import (
	"strings"

	"github.com/caddylock/caddylock/lockcore"
)

// An entry that names who shortened a lease is the removal of a waiter without a client ID. No copy has
// such a waiter, so a release that does not know the entry changes nothing. The tag is the lock's
// token, and the address starts with the client ID and a space.

func (e *Entry) setShortened(effect *lockcore.Effect) {
	by := effect.By()
	e.Kind, e.Tag = Dequeued, effect.Token
	e.Owner = &lockcore.Owner{Identity: by.Identity, Addr: by.Client + " " + by.Addr}
}

func (e *Entry) isShortened() bool { return e.Owner.Client == "" }

func (e *Entry) shortenedBy() *lockcore.Owner {
	client, addr, _ := strings.Cut(e.Owner.Addr, " ")
	return &lockcore.Owner{Client: client, Identity: e.Owner.Identity, Addr: addr}
}
