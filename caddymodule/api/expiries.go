package api

import (
	"maps"
	"slices"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/replication"
)

// maxTokenExpiries limits the access tokens in [adminapi.Status.Expiries].
const maxTokenExpiries = 20

// endOfTime is later than the end of any access token.
var endOfTime = time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC)

// expiries returns the ends of the nodes' certificates and of the access tokens, the earliest first. A
// certificate that several nodes have is listed once, and again for each node whose file is unusable.
func (v *view) expiries(byNode map[string][]replication.Certificate) []adminapi.Expiry {
	list := []adminapi.Expiry{}
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		for _, c := range byNode[node] {
			e := expiryOf(&c, node)
			same := func(other adminapi.Expiry) bool {
				return other.Kind == e.Kind && other.Name == e.Name && other.Until.Equal(e.Until)
			}
			if e.FileError != "" || !slices.ContainsFunc(list, same) {
				list = append(list, e)
			}
		}
	}

	if v.seesAll() {
		tokens := v.node.Options().Access.TokenExpiries(time.Time{}, endOfTime)
		for _, t := range tokens[:min(len(tokens), maxTokenExpiries)] {
			list = append(list, adminapi.Expiry{Kind: adminapi.ExpiryToken, Name: t.Identity, Until: t.End.UTC()})
		}
	}
	slices.SortStableFunc(list, func(a, b adminapi.Expiry) int { return a.Until.Compare(b.Until) })
	return list
}

func expiryOf(c *replication.Certificate, node string) adminapi.Expiry {
	kind := adminapi.ExpiryCertificate
	if c.CA {
		kind = adminapi.ExpiryCA
	}
	return adminapi.Expiry{
		Kind: kind, Name: c.Name, Node: node, File: c.File, FileError: c.FileError,
		Served: c.Served, From: c.From.UTC(), Until: c.Until.UTC(),
	}
}
