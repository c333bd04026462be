package api

import (
	"net/http"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
)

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
	list := v.denials()
	return writeJSON(w, adminapi.Denials{Source: source(v.node), Denials: list[:min(limit, len(list))]})
}

// denials returns the recent denials. The list is empty unless the operator may see all keys.
func (v *view) denials() []adminapi.Denial {
	list := []adminapi.Denial{}
	if node, ok := v.node.(extendedNode); ok && v.seesAll() {
		for _, d := range node.Denials() {
			list = append(list, denialOf(&d))
		}
	}
	return list
}

func denialOf(d *replication.Denial) adminapi.Denial {
	return adminapi.Denial{
		Reason: string(d.Reason), Limit: d.Limit, Rule: d.Rule, Op: d.Op.Name(), Key: adminapi.KeyOf(d.Key),
		Owner: ownerOf(lockcore.Owner{Client: d.Client, Identity: d.Identity, Addr: d.Addr}),
		Count: d.Count, First: d.First.UTC().Truncate(time.Millisecond), Last: d.Last.UTC().Truncate(time.Millisecond),
	}
}
