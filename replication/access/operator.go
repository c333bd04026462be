package access

import (
	"fmt"
	"io"
	"slices"
)

// The rights of operators. They are independent of the rights of clients.
const (
	// Look allows an operator to see a key's holder and waiters.
	Look Right = 1 << (6 + iota)
	// ForceRelease allows an operator to release any holder's lock. It includes Look.
	ForceRelease
)

// Operator is a user of the status page or the admin API.
type Operator struct {
	// Client holds the operator's name, certificates, grants and denials.
	Client
	// Users are the login names that identify the operator.
	Users []string
	// Handoff is the right to make another node active.
	Handoff bool
	// IsClient reports whether the operator stands for a client. See [Rules.Viewer].
	IsClient bool
}

// Administrator has all operator rights. It represents the machine's owner, and every visitor of a
// server without access rules.
var Administrator = &Operator{Client: Client{Grants: []Grant{{Right: Look | ForceRelease, Prefix: true}}}, Handoff: true}

// MayOnAllKeys reports whether the operator has right on every key.
func (o *Operator) MayOnAllKeys(right Right) bool {
	match := func(g Grant) bool { return g.Right&right != 0 }
	return !slices.ContainsFunc(o.Denials, match) &&
		slices.ContainsFunc(o.Grants, func(g Grant) bool { return match(g) && g.Prefix && g.Key == "" })
}

// resolveOperators returns the operators with placeholders replaced and implied rights added. A
// grant of ForceRelease also grants Look, and a denial of Look also denies ForceRelease.
func resolveOperators(configured []Operator) Operators {
	operators := slices.Clone(configured)
	for i := range operators {
		o := &operators[i]
		o.Grants, o.Denials = resolve(o.Name, o.Grants), resolve(o.Name, o.Denials)
		for j := range o.Grants {
			if o.Grants[j].Right&ForceRelease != 0 {
				o.Grants[j].Right |= Look
			}
		}
		for j := range o.Denials {
			if o.Denials[j].Right&Look != 0 {
				o.Denials[j].Right |= ForceRelease
			}
		}
	}
	return operators
}

// Viewer returns an operator who may look at the keys that the client with these credentials may query,
// and do nothing else. It returns nil for an anonymous or unknown client. r may be nil.
func (r *Rules) Viewer(credentials *Credentials) *Operator {
	if r == nil {
		return nil
	}
	client := r.Identify(credentials)
	if client == nil || client.Name == "" {
		return nil
	}
	return &r.viewers[r.byName[client.Name]]
}

// viewerOf converts a client that includes the shared rules.
func viewerOf(c *Client) Operator {
	toLook := func(rules []Grant) (looks []Grant) {
		for _, rule := range rules {
			if rule.Right&Query != 0 {
				rule.Right = Look
				looks = append(looks, rule)
			}
		}
		return looks
	}
	return Operator{Client: Client{Name: c.Name, Grants: toLook(c.Grants), Denials: toLook(c.Denials)}, IsClient: true}
}

// Operators lists the configured operators.
type Operators []Operator

// Operators returns the operators, or nil if there are none. r may be nil.
func (r *Rules) Operators() Operators {
	if r == nil {
		return nil
	}
	return r.operators
}

// ByUser returns the operator with this login name, or nil.
func (o Operators) ByUser(name string) *Operator {
	return o.find(func(op *Operator) bool { return slices.Contains(op.Users, name) })
}

// ByCertificate returns the first operator that the certificate matches, or nil.
func (o Operators) ByCertificate(certificate Certificate) *Operator {
	return o.find(func(op *Operator) bool { return op.matches(certificate) })
}

func (o Operators) find(match func(*Operator) bool) *Operator {
	for i := range o {
		if match(&o[i]) {
			return &o[i]
		}
	}
	return nil
}

// writeTo writes the operators' part of the digest. Operators with certificates keep their order,
// because the first match wins.
func (o Operators) writeTo(w io.Writer) {
	ordered := slices.SortedStableFunc(slices.Values(o), func(a, b Operator) int { return digestOrder(&a.Client, &b.Client, true) })
	for _, op := range ordered {
		_, _ = fmt.Fprintf(w, "operator %t %q ", op.Handoff, sorted(op.Users))
		op.Client.writeTo(w)
	}
}
