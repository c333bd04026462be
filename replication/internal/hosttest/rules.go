package hosttest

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
	BackupToken  = "the-access-token-of-backup"
	JanitorToken = "the-access-token-of-janitor"
)

func AccessToken(name string) string { return "the-access-token-of-" + name }

func HashOf(token string) access.TokenHash { return sha256.Sum256([]byte(token)) }

// Team returns a client that authenticates with its access token or its certificate.
func Team(name string, grants ...access.Grant) access.Client {
	return access.Client{
		Name: name, Tokens: []access.TokenHash{HashOf(AccessToken(name))}, Grants: grants,
		Certificates: []access.Field{{Name: "subject.common_name", Value: name}},
	}
}

// OfficeRules lets backup acquire keys under backup/, janitor query and release every key, and any
// client query keys under public/.
func OfficeRules() *access.Rules {
	everywhere := access.Grant{Right: access.Release | access.Query, Prefix: true}
	return access.NewRules(
		[]access.Grant{{Right: access.Query, Key: "public/", Prefix: true}},
		[]access.Client{
			Team("backup", access.Grant{Right: access.Acquire, Key: "backup/", Prefix: true}),
			Team("janitor", everywhere),
		})
}

// Teams returns rules that let team-a, team-b and anonymous clients acquire every key.
func Teams(quotas ...access.PatternQuota) *access.Rules {
	policy := access.Policy{Grants: []access.Grant{{Right: access.Acquire | access.Query, Prefix: true}}, Quotas: quotas}
	for _, name := range []string{"team-a", "team-b"} {
		policy.Clients = append(policy.Clients, Team(name))
	}
	return policy.Rules()
}

func QuotaFor(identity string, q access.Quota) access.PatternQuota {
	return access.PatternQuota{Pattern: access.Pattern{Name: identity}, Quota: q}
}

// HostWithRules starts a node with the given access rules.
func HostWithRules(tb testing.TB, rules *access.Rules) *Host {
	h := NewHost(tb)
	h.Options.Access = rules
	h.Start()
	return h
}

// lastClientID makes the client IDs of ConnectAs unique.
var lastClientID atomic.Uint64

// ConnectAs connects a new client of the given identity. The empty identity is anonymous.
func (h *Host) ConnectAs(identity string) *nodetest.Caller {
	h.TB.Helper()
	c := h.Connect()
	hello := fmt.Sprintf("H client%016d 1", lastClientID.Add(1))
	if identity != "" {
		hello += " " + AccessToken(identity)
	}
	if got := c.Call(hello); !strings.HasPrefix(got, "H lock/1 ") {
		h.TB.Fatalf("%q: got %q, want a hello reply", hello, got)
	}
	return c
}

// Certificate is a client certificate with a common name and an expiry.
type Certificate struct {
	Name  string
	Until time.Time
}

func (c Certificate) Has(f access.Field) bool {
	return f == access.Field{Name: "subject.common_name", Value: c.Name}
}

func (c Certificate) Expires() time.Time { return c.Until }

// Certified is a connection with a client certificate, which may be nil.
type Certified struct {
	HalfCloser
	Certificate access.Certificate
}

func (c Certified) ClientCertificate() access.Certificate { return c.Certificate }

func (h *Host) ConnectWithCertificate(c access.Certificate) *AsyncCaller {
	client, server := nodetest.Pipe()
	h.Serve(Certified{server, c})
	return h.NewAsyncCaller(client)
}
