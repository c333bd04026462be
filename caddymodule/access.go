package caddymodule

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/replication/access"
)

// Access says who may do what with which locks. What nothing here allows is denied.
type Access struct {
	// What everybody may do who can connect, clients with a name included.
	Allow Allowed `json:"allow,omitzero"`

	// What nobody may do, whatever allows it, here or in a client's block.
	Deny Allowed `json:"deny,omitzero"`

	// The clients that may do more. Credentials that fit several are the first one's.
	Clients []AccessClient `json:"clients,omitempty"`

	// How much clients may have at a time, by patterns of their names.
	Quotas []AccessQuota `json:"quotas,omitempty"`

	// Who may look at the locks and take them away, on the status page and through remote
	// administration. Default: everybody who gets there.
	Operators []Operator `json:"operators,omitempty"`
}

// Allowed has keys for each thing that may be done with them. A key that ends in *
// stands for all that begin with what is before it, and * alone for all. Placeholders
// such as {env.PREFIX} are replaced, and {identity} by the name of the client: a client
// without one gets nothing by such a key. Other braces belong to the key.
type Allowed struct {
	// Keys to acquire, and to keep and release if the client holds them.
	Acquire []string `json:"acquire,omitempty"`

	// Keys to release, or to keep, also if another client holds them. The token has to be known.
	Release []string `json:"release,omitempty"`

	// Keys whose holder may be asked for. The answer has the token.
	Query []string `json:"query,omitempty"`
}

// AccessClient is a client known by a certificate or an access token, of which it may
// have several.
type AccessClient struct {
	// What the client is called in logs, and for who asks who holds a lock.
	Name string `json:"name,omitempty"`

	// Fields of its certificate, any of which is enough.
	Certificates []CertificateField `json:"certificates,omitempty"`

	// The SHA-256 of its access tokens, in hexadecimal, as `caddy lock access-token`
	// prints it. Behind it may stand until when the token is good, as in
	// "… until 2027-03-31": to the end of that day, UTC, or to a time such as
	// 2027-03-31T12:00:00Z. Placeholders are replaced.
	TokenSHA256 []string `json:"token_sha256,omitempty"`

	// What it may do besides what everybody may.
	Allow Allowed `json:"allow,omitzero"`

	// What it may not do, whatever allows it.
	Deny Allowed `json:"deny,omitzero"`

	// How much it may have at a time. It counts before the quotas by patterns.
	Quota
}

// CertificateField is a field of a client certificate and the value it has to have.
type CertificateField struct {
	// The end of one of Caddy's placeholders {l4.tls.client.*}: subject.common_name,
	// san.dns_names, san.uris, fingerprint and so on. A certificate whose authority was
	// not verified counts by its fingerprint or public_key_sha256 only.
	Field string `json:"field,omitempty"`

	// The value; for a field with several values, one of them.
	Value string `json:"value,omitempty"`

	// Another field that the same certificate has to have as well.
	And *CertificateField `json:"and,omitempty"`
}

// rules returns what the node goes by, or an error that says what to write instead. A
// nil Access has none.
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

// policy returns what the rules say, or an error that goes on from "access".
func (a *Access) policy(repl *caddy.Replacer) (p *access.Policy, err error) {
	p = &access.Policy{Clients: make([]access.Client, len(a.Clients))}
	if p.Grants, p.Denials, err = readRules(repl, &a.Allow, &a.Deny); err != nil {
		return nil, err
	}
	allowed := len(p.Grants)
	seen := make(map[string]bool)
	for i := range a.Clients {
		if p.Clients[i], err = a.Clients[i].client(repl); err != nil {
			return nil, fmt.Errorf("client '%s' %w", a.Clients[i].Name, err)
		}
		if name := a.Clients[i].Name; seen[name] {
			return nil, fmt.Errorf("has the client '%s' twice; merge the two blocks", name)
		}
		seen[a.Clients[i].Name] = true
		allowed += len(p.Clients[i].Grants)
	}
	if allowed == 0 {
		return nil, errors.New("allows nothing to any client; add a rule such as 'allow acquire *', or remove the access block")
	}
	if reach, is := p.FindReach(); is {
		return nil, fmt.Errorf("lets the client '%s' use all keys that start with '%s' through a rule with %s, including the keys of the client '%s'; rename one of them, so that their key prefixes do not overlap",
			reach.Identity, reach.Key, access.Identity, reach.Other)
	}
	if p.Operators, err = a.operators(repl); err != nil {
		return nil, err
	}
	p.Quotas, err = a.patternQuotas()
	return p, err
}

func (c *AccessClient) client(repl *caddy.Replacer) (client access.Client, err error) {
	client.Name = c.Name
	if !nameForm.MatchString(c.Name) {
		return client, errors.New("has an invalid name; use 1 to 64 visible characters without spaces")
	}
	if client.Certificates, client.Combinations, err = readCertificates(c.Certificates); err != nil {
		return client, err
	}
	if client.Tokens, client.Ends, err = c.tokens(repl); err != nil {
		return client, err
	}
	if len(c.Certificates)+len(client.Tokens) == 0 {
		if c.Name == anonymous || strings.HasSuffix(c.Name, "*") {
			return client, fmt.Errorf("has no credential, and a client block cannot cover several clients; use 'quota %s { … }' to limit them, and 'allow' outside the client blocks for rules that apply to all", c.Name)
		}
		return client, errors.New("has no credential; add certificate or token_sha256")
	}
	if client.Quota, err = c.quota(); err != nil {
		return client, err
	}
	client.Grants, client.Denials, err = readRules(repl, &c.Allow, &c.Deny)
	return client, err
}

// nameForm is what a client may be called. It travels between nodes.
var nameForm = regexp.MustCompile(`^[!-~]{1,64}$`)
