package caddymodule

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/replication/access"
)

// Access holds the access rules. Anything that no rule allows is denied.
type Access struct {
	// Rights of all clients, anonymous or authenticated.
	Allow Allowed `json:"allow,omitzero"`

	// Rights denied to all clients. A deny rule overrides every allow rule, including the rules in
	// `clients`.
	Deny Allowed `json:"deny,omitzero"`

	// Limits of holders that all clients must use for certain keys. Default: each acquire chooses its own.
	Limits []AccessLimit `json:"limits,omitempty"`

	// Clients with additional rights. If a credential matches several clients, the first one
	// applies.
	Clients []AccessClient `json:"clients,omitempty"`

	// Quotas for groups of clients, selected by name patterns.
	Quotas []AccessQuota `json:"quotas,omitempty"`

	// Operators who may inspect and force-release locks on the status page and through remote
	// administration. Default: anyone who can reach them.
	Operators []Operator `json:"operators,omitempty"`
}

// Allowed lists the keys that each right covers. A key that ends in `*` is a prefix, and `*` alone
// matches all keys. Placeholders such as `{env.PREFIX}` are expanded. `{identity}` expands to the
// client's name and never matches for an anonymous client. Other braces are part of the key.
type Allowed struct {
	// Keys that the client may acquire. It may also renew and release its own locks on them.
	Acquire []string `json:"acquire,omitempty"`

	// Keys that the client may acquire only as a shared lock, or with the limit that a rule fixes. A
	// rule for `acquire` includes this right.
	AcquireShared []string `json:"acquire_shared,omitempty"`

	// Keys that the client may release or renew even if another client holds them. It must know the
	// fencing token.
	Release []string `json:"release,omitempty"`

	// Keys that the client may query. The reply includes the holder's fencing token.
	Query []string `json:"query,omitempty"`
}

func (a *Allowed) isEmpty() bool {
	return len(a.Acquire)+len(a.AcquireShared)+len(a.Release)+len(a.Query) == 0
}

// AccessClient is an identity that authenticates with a certificate or an access token. It may have
// several of each.
type AccessClient struct {
	// The client's name, shown in logs and as the holder of its locks.
	Name string `json:"name,omitempty"`

	// Certificate fields that identify the client. One matching entry is enough.
	Certificates []CertificateField `json:"certificates,omitempty"`

	// The SHA-256 hashes of the client's access tokens, in hexadecimal, as printed by `caddylock
	// access-token`. An expiry may follow a hash, as in "… until 2027-03-31". It is either a date,
	// meaning the end of that day in UTC, or a time such as 2027-03-31T12:00:00Z. Placeholders are
	// expanded.
	TokenSHA256 []string `json:"token_sha256,omitempty"`

	// The client's rights, in addition to the rights of all clients.
	Allow Allowed `json:"allow,omitzero"`

	// Rights denied to the client, even if another rule allows them.
	Deny Allowed `json:"deny,omitzero"`

	// Limits of holders that the client may use beside the ones for all clients.
	Limits []AccessLimit `json:"limits,omitempty"`

	// The client's quota. It takes precedence over quotas selected by patterns.
	Quota
}

// CertificateField matches a field of a client certificate against a value. To require several
// fields of one certificate, nest another such object under the key `and`.
type CertificateField struct {
	// The field, named like the suffix of Caddy's `{l4.tls.client.*}` placeholders:
	// `subject.common_name`, `san.dns_names`, `san.uris`, `fingerprint` and so on. A certificate
	// that was not verified against a CA matches only by `fingerprint` or `public_key_sha256`.
	Field string `json:"field,omitempty"`

	// The required value. A field with several values matches if any of them does.
	Value string `json:"value,omitempty"`

	// Another field that the same certificate must also match.
	//
	// It has no JSON tag, because the scanner behind Caddy's module pages follows tagged fields and
	// cannot handle a recursive type. MarshalJSON names it, and decoding ignores case.
	And *CertificateField
}

// MarshalJSON writes And under the key "and", and omits it if it is nil.
func (f CertificateField) MarshalJSON() ([]byte, error) {
	return json.Marshal(struct {
		Field string            `json:"field,omitempty"`
		Value string            `json:"value,omitempty"`
		And   *CertificateField `json:"and,omitempty"`
	}(f))
}

// rules validates the configuration and compiles it for the node. It returns nil if a is nil.
func (a *Access) rules(repl *caddy.Replacer) (*access.Rules, error) {
	if a == nil {
		return nil, nil
	}
	policy, err := a.policy(repl)
	if err != nil {
		return nil, fmt.Errorf("access %w", err)
	}
	return policy.Rules(), nil
}

// policy converts the configuration. The caller prefixes errors with "access".
func (a *Access) policy(repl *caddy.Replacer) (p *access.Policy, err error) {
	p = &access.Policy{Clients: make([]access.Client, len(a.Clients))}
	if p.Grants, p.Denials, err = resolveRules(repl, &a.Allow, &a.Deny); err != nil {
		return nil, err
	}
	if p.Limits, err = resolveLimits(repl, a.Limits); err != nil {
		return nil, err
	}
	seen := make(map[string]bool)
	for i, c := range a.Clients {
		if p.Clients[i], err = c.client(repl); err != nil {
			return nil, fmt.Errorf("client '%s' %w", c.Name, err)
		}
		if seen[c.Name] {
			return nil, fmt.Errorf("has the client '%s' twice; merge the two blocks", c.Name)
		}
		seen[c.Name] = true
	}
	if overlap, ok := p.FindOverlap(); ok {
		return nil, fmt.Errorf("lets the client '%s' use all keys that start with '%s' through a rule with %s, including the keys of the client '%s'; rename one of them, so that their key prefixes do not overlap",
			overlap.Identity, overlap.Key, access.Identity, overlap.Other)
	}
	if p.Operators, err = a.operators(repl); err != nil {
		return nil, err
	}
	p.Quotas, err = a.patternQuotas()
	return p, err
}

func (c *AccessClient) client(repl *caddy.Replacer) (client access.Client, err error) {
	client.Name = c.Name
	if !validName.MatchString(c.Name) {
		return client, errInvalidName
	}
	if client.Certificates, client.Combinations, err = resolveCertificates(c.Certificates); err != nil {
		return client, err
	}
	if client.Tokens, client.Ends, err = c.tokens(repl); err != nil {
		return client, err
	}
	namesSeveral := c.Name == anonymous || strings.HasSuffix(c.Name, "*")
	if namesSeveral && !c.hasCredential() {
		return client, fmt.Errorf("has no credential, and a client block cannot cover several clients; use 'quota %s { … }' to limit them, and 'allow' outside the client blocks for rules that apply to all", c.Name)
	}
	if client.Quota, err = c.quota(); err != nil {
		return client, err
	}
	if client.Limits, err = resolveLimits(repl, c.Limits); err != nil {
		return client, err
	}
	client.Grants, client.Denials, err = resolveRules(repl, &c.Allow, &c.Deny)
	return client, err
}

func (c *AccessClient) hasCredential() bool { return len(c.Certificates)+len(c.TokenSHA256) > 0 }

// validName matches the names of clients and operators. Client names are replicated to peers.
var validName = regexp.MustCompile(`^[!-~]{1,64}$`)

var errInvalidName = errors.New("has an invalid name; use 1 to 64 visible ASCII characters without spaces")

// RulesIn returns the access rules in a Caddy JSON configuration without loading it, or nil if it
// has none. Access tokens and operator logins are replaced by dummies, because their placeholders
// often have values only in the service's environment.
func RulesIn(config []byte) (*access.Rules, error) {
	rules, err := accessIn(config)
	if rules == nil {
		return nil, err
	}
	for i := range rules.Clients {
		if c := &rules.Clients[i]; len(c.TokenSHA256) > 0 {
			c.TokenSHA256 = []string{fmt.Sprintf("%064x", i)}
		}
	}
	for i := range rules.Operators {
		if o := &rules.Operators[i]; len(o.Users) > 0 {
			o.Users = []string{o.Name}
		}
	}
	return rules.rules(caddy.NewReplacer())
}

// accessIn returns the access block of a Caddy JSON configuration, or nil.
func accessIn(config []byte) (*Access, error) {
	var parsed struct {
		Apps struct {
			Lock App `json:"lock"`
		} `json:"apps"`
	}
	if err := json.Unmarshal(config, &parsed); err != nil {
		return nil, fmt.Errorf("parsing it as JSON: %w; pass --adapter if it has another format", err)
	}
	return parsed.Apps.Lock.Access, nil
}
