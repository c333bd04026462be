package api

import (
	"net/http"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
)

// Denials lists each client's most recently denied requests, newest first.
type Denials struct {
	Source
	Denials []Denial `json:"denials"`
}

// Denial is a denied request together with its repetitions.
type Denial struct {
	// Reason is "no-right", "unknown-access-token", "ended-access-token", "revoked-certificate",
	// "lock-of-another-identity", "wrong-token" or "quota".
	Reason string `json:"reason"`
	// Limit is the quota that was reached: "max_keys", "max_waiters" or "max_lease".
	Limit string `json:"limit,omitempty"`
	// Op is "acquire", "release", "keep", "query", "cancel" or "hello". A hello has no key.
	Op string `json:"op"`
	Key
	// Owner is the sender of the latest repetition.
	Owner
	Count int       `json:"count"`
	First time.Time `json:"first"`
	Last  time.Time `json:"last"`
}

func serveDenials(v *view, w http.ResponseWriter, r *http.Request) error {
	p, err := parseParameters(r, "limit")
	if err != nil {
		return err
	}
	limit, err := p.number("limit", maxPageSize, maxPageSize)
	if err != nil {
		return err
	}
	if err := v.requireAllKeys("list denials"); err != nil {
		return err
	}
	all := Denials{Source: source(v.node), Denials: []Denial{}}
	if node, ok := v.node.(extendedNode); ok {
		list := node.Denials()
		for _, d := range list[:min(limit, len(list))] {
			all.Denials = append(all.Denials, denialOf(&d))
		}
	}
	return writeJSON(w, all)
}

func denialOf(d *replication.Denial) Denial {
	return Denial{
		Reason: string(d.Reason), Limit: d.Limit, Op: d.Op.Name(), Key: KeyOf(d.Key),
		Owner: ownerOf(lockcore.Owner{Client: d.Client, Identity: d.Identity, Addr: d.Addr}),
		Count: d.Count, First: d.First.UTC().Truncate(time.Millisecond), Last: d.Last.UTC().Truncate(time.Millisecond),
	}
}
