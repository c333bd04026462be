package replication

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/test/nodetest"
)

const (
	backupToken  = "the-access-token-of-backup"
	janitorToken = "the-access-token-of-janitor"
)

func accessToken(name string) string { return "the-access-token-of-" + name }

func hashOf(token string) access.TokenHash { return sha256.Sum256([]byte(token)) }

// team returns a client that authenticates with its access token or its certificate.
func team(name string, grants ...access.Grant) access.Client {
	return access.Client{
		Name: name, Tokens: []access.TokenHash{hashOf(accessToken(name))}, Grants: grants,
		Certificates: []access.Field{{Name: "subject.common_name", Value: name}},
	}
}

// officeRules lets backup acquire keys under backup/, janitor query and release every key, and any
// client query keys under public/.
func officeRules() *access.Rules {
	everywhere := access.Grant{Right: access.Release | access.Query, Prefix: true}
	return access.NewRules(
		[]access.Grant{{Right: access.Query, Key: "public/", Prefix: true}},
		[]access.Client{
			team("backup", access.Grant{Right: access.Acquire, Key: "backup/", Prefix: true}),
			team("janitor", everywhere),
		})
}

// teams returns rules that let team-a, team-b and anonymous clients acquire every key.
func teams(quotas ...access.PatternQuota) *access.Rules {
	policy := access.Policy{Grants: []access.Grant{{Right: access.Acquire | access.Query, Prefix: true}}, Quotas: quotas}
	for _, name := range []string{"team-a", "team-b"} {
		policy.Clients = append(policy.Clients, team(name))
	}
	return policy.Rules()
}

func quotaFor(identity string, q access.Quota) access.PatternQuota {
	return access.PatternQuota{Pattern: access.Pattern{Name: identity}, Quota: q}
}

// hostWithRules starts a node with the given access rules.
func hostWithRules(tb testing.TB, rules *access.Rules) *host {
	h := newHost(tb)
	h.options.Access = rules
	h.start()
	return h
}

// lastClientID makes the client IDs of connectAs unique.
var lastClientID atomic.Uint64

// connectAs connects a new client of the given identity. The empty identity is anonymous.
func (h *host) connectAs(identity string) *nodetest.Caller {
	h.tb.Helper()
	c := h.connect()
	hello := fmt.Sprintf("H client%016d 1", lastClientID.Add(1))
	if identity != "" {
		hello += " " + accessToken(identity)
	}
	if got := c.Call(hello); !strings.HasPrefix(got, "H lock/1 ") {
		h.tb.Fatalf("%q: got %q, want a hello reply", hello, got)
	}
	return c
}

// certificate is a client certificate with a common name and an expiry.
type certificate struct {
	name  string
	until time.Time
}

func (c certificate) Has(f access.Field) bool {
	return f == access.Field{Name: "subject.common_name", Value: c.name}
}

func (c certificate) Expires() time.Time { return c.until }

// certified is a connection with a client certificate, which may be nil.
type certified struct {
	halfCloser
	certificate access.Certificate
}

func (c certified) ClientCertificate() access.Certificate { return c.certificate }

func (h *host) connectWithCertificate(c access.Certificate) *asyncCaller {
	client, server := nodetest.Pipe()
	h.serve(certified{server, c})
	return h.newAsyncCaller(client)
}
