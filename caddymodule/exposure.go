package caddymodule

import (
	"encoding/json"
	"slices"
	"sync"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/access"
)

// exposure is something that a listener leaves open to other machines, and its log line.
type exposure struct{ event, line string }

var (
	openWithoutRules = exposure{"open-listener", "anyone who can reach this port can take or release any lock; add access rules to the global lock block, or require a verified client certificate (client_auth with a trust_pool)"}
	openByRules      = exposure{"open-access", "anonymous clients can take or release any lock; move 'allow acquire *' and 'allow release *' into client blocks, or require a verified client certificate (client_auth with a trust_pool)"}
	clearTokens      = exposure{"clear-access-tokens", "access tokens reach this listener unencrypted; put tls before lock in its routes"}
)

// exposed has what the operator was told of which address.
var exposed sync.Map

// warnOfExposure tells the operator, once for each address and exposure, what a server leaves
// open to other machines. rules may be nil.
func warnOfExposure(server lockServer, rules *access.Rules, tokens bool, log *zap.Logger) {
	for _, found := range exposuresOf(server.ways(), rules, tokens) {
		for _, addr := range server.listen {
			if !isReachable(addr) {
				continue
			}
			if _, told := exposed.LoadOrStore(found.event+" "+addr.String(), true); !told {
				log.Warn(found.line, zap.String("event", found.event), zap.Stringer("listen", addr))
			}
		}
	}
}

// exposuresOf returns what is open to clients that get to the locks in these ways. tokens says
// whether some clients have access tokens.
func exposuresOf(ways []way, rules *access.Rules, tokens bool) (found []exposure) {
	isOpen := func(w way) bool { return !w.local && !w.listed && !w.certified }
	isClear := func(w way) bool { return !w.local && !w.tls }
	if slices.ContainsFunc(ways, isOpen) {
		if rules == nil {
			found = append(found, openWithoutRules)
		} else if mayTakeAny(rules) {
			found = append(found, openByRules)
		}
	}
	if tokens && slices.ContainsFunc(ways, isClear) {
		found = append(found, clearTokens)
	}
	return found
}

// anyKey is one that no rule is about unless it is about all keys.
const anyKey = "\x01any key"

// mayTakeAny reports whether a client without a name may take or end the locks of all keys, but
// for those that the rules deny.
func mayTakeAny(rules *access.Rules) bool {
	return rules.Identify(new(access.Credentials)).May(access.Acquire|access.Release, []byte(anyKey))
}

// hasTokens reports whether a client is known by an access token. a may be nil.
func (a *Access) hasTokens() bool {
	return a != nil && slices.ContainsFunc(a.Clients, func(c AccessClient) bool { return len(c.TokenSHA256) > 0 })
}

// isReachable reports whether other machines can connect to an address.
func isReachable(addr caddy.NetworkAddress) bool {
	return !addr.IsUnixNetwork() && !addr.IsFdNetwork() && !isLoopback(addr.JoinHostPort(0))
}

// clientAuth is what Caddy's connection policies say of client certificates. The fields
// trusted_… are how earlier releases said it, and still count.
type clientAuth struct {
	Mode      string            `json:"mode"`
	CA        json.RawMessage   `json:"ca"`
	Verifiers []json.RawMessage `json:"verifiers"`
	CACerts   []string          `json:"trusted_ca_certs"`
	CAFiles   []string          `json:"trusted_ca_certs_pem_files"`
	LeafCerts []string          `json:"trusted_leaf_certs"`
}

// admitsAnybody reports whether clients get in without a certificate, or with one that
// they have signed themselves. auth may be nil.
func (auth *clientAuth) admitsAnybody() bool {
	if auth == nil {
		return true
	}
	checked := len(auth.Verifiers)+len(auth.LeafCerts) > 0
	switch auth.Mode {
	case "require_and_verify":
		return false
	case "require":
		return !checked
	case "":
		return !checked && auth.CA == nil && len(auth.CACerts)+len(auth.CAFiles) == 0
	}
	return true
}
