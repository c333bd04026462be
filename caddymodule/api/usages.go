package api

import (
	"net/http"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/replication"
)

// Usages lists the identities that have keys, waiters or connections on the node.
type Usages struct {
	adminapi.Source
	Usages []adminapi.Usage `json:"usages"`
}

func allowanceOf(a replication.Allowance) adminapi.Allowance {
	return adminapi.Allowance{Used: a.Used, Limit: a.Limit, Bound: string(a.Bound), Refused: a.Refused, Near: a.Near()}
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

func usagesOf(usages []replication.Usage) []adminapi.Usage {
	list := make([]adminapi.Usage, 0, len(usages))
	for _, u := range usages {
		list = append(list, adminapi.Usage{
			Identity: u.Identity, Keys: allowanceOf(u.Keys), Waiters: allowanceOf(u.Waiters), Connections: allowanceOf(u.Connections),
			MaxLease: adminapi.Seconds(u.MaxLease),
		})
	}
	return list
}

// maxNearLimits limits the length of [adminapi.Status.NearLimits].
const maxNearLimits = 20

func (v *view) nearLimits() []adminapi.Usage {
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
