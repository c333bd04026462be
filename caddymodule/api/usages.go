package api

import (
	"net/http"

	"github.com/caddylock/caddylock/replication"
)

// Usage is the combined usage of all clients with one identity.
type Usage struct {
	// Identity is the name in the access rules. It is empty for anonymous clients.
	Identity    string    `json:"identity"`
	Keys        Allowance `json:"keys"`
	Waiters     Allowance `json:"waiters"`
	Connections Allowance `json:"connections"`
	// MaxLease is the longest lease that the identity may request.
	MaxLease Seconds `json:"max_lease"`
}

// Allowance is an identity's usage and limit for one resource.
type Allowance struct {
	Used int `json:"used"`
	// Limit is the current limit. It depends on the usage of other identities and may be below
	// Used.
	Limit int `json:"limit"`
	// Bound is the source of Limit: "limit", "quota" or "share".
	Bound string `json:"bound"`
	// Refused counts the requests that this limit rejected.
	Refused uint64 `json:"refused"`
	// Near reports whether Used is close to Limit.
	Near bool `json:"near"`
}

// Usages lists the identities that have keys, waiters or connections on the node.
type Usages struct {
	Source
	Usages []Usage `json:"usages"`
}

func allowanceOf(a replication.Allowance) Allowance {
	return Allowance{Used: a.Used, Limit: a.Limit, Bound: string(a.Bound), Refused: a.Refused, Near: a.Near()}
}

// usages returns each identity's usage, sorted by name. It returns nil unless the operator may see
// all keys.
func (v *view) usages() []replication.Usage {
	node, ok := v.node.(extendedNode)
	if !ok || !v.seesAll() {
		return nil
	}
	return node.Usages()
}

func usagesOf(usages []replication.Usage) []Usage {
	list := make([]Usage, 0, len(usages))
	for _, u := range usages {
		list = append(list, Usage{
			Identity: u.Identity, Keys: allowanceOf(u.Keys), Waiters: allowanceOf(u.Waiters), Connections: allowanceOf(u.Connections),
			MaxLease: Seconds(u.MaxLease),
		})
	}
	return list
}

// maxNearLimits limits the length of [Status.NearLimits].
const maxNearLimits = 20

func (v *view) nearLimits() []Usage {
	return usagesOf(replication.Fullest(v.usages(), maxNearLimits, (*replication.Usage).IsNear))
}

func serveUsages(v *view, w http.ResponseWriter, r *http.Request) error {
	if _, err := parseParameters(r); err != nil {
		return err
	}
	if err := v.requireAllKeys("list usages"); err != nil {
		return err
	}
	return writeJSON(w, Usages{Source: source(v.node), Usages: usagesOf(v.usages())})
}
