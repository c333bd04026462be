package access

import (
	"cmp"
	"crypto/sha256"
	"slices"
	"strings"
	"time"
)

// Right is a set of operations that a grant allows.
type Right uint8

// The rights of clients.
const (
	// Acquire allows a client to acquire a key, and to renew and release its own lock. In a [Policy],
	// a grant or denial of it includes AcquireShared.
	Acquire Right = 1 << iota
	// Release allows a client to release or renew another client's lock, given its fencing token.
	Release
	// Query allows a client to look up a key's holder. The reply includes the fencing token.
	Query
	// AcquireShared is like Acquire for a lock that tolerates any number of holders, or the number that
	// a [FixedLimit] sets.
	AcquireShared
)

// allRights lists the single rights of clients and operators.
var allRights = []Right{Acquire, Release, Query, AcquireShared, Look, ForceRelease}

// Identity is the placeholder for the client's name in the key of a grant.
const Identity = "{identity}"

// Grant gives rights on one key, or on all keys with a prefix.
type Grant struct {
	Right  Right
	Key    string
	Prefix bool
	// PerIdentity replaces [Identity] in Key with the client's name. Such a grant gives an
	// anonymous client nothing.
	PerIdentity bool
}

// Text returns the grant as it is written after allow or deny in a configuration.
func (g *Grant) Text() string {
	text := g.Key
	if g.Prefix {
		text += "*"
	}
	for i, right := range []string{"acquire", "release", "query", "acquire_shared"} {
		if g.Right&allRights[i] != 0 {
			return right + " " + text
		}
	}
	return text
}

func (g *Grant) covers(rights Right, key []byte) bool { return g.Right&rights != 0 && g.matches(key) }

func (g *Grant) matches(key []byte) bool {
	if len(key) < len(g.Key) || !g.Prefix && len(key) > len(g.Key) {
		return false
	}
	return string(key[:len(g.Key)]) == g.Key
}

// includes reports whether g covers every key that other covers, regardless of rights.
func (g *Grant) includes(other *Grant) bool {
	if g.Prefix {
		return strings.HasPrefix(other.Key, g.Key)
	}
	return !other.Prefix && other.Key == g.Key
}

// forIdentity returns g with the placeholder replaced.
func (g Grant) forIdentity(identity string) Grant {
	switch {
	case !g.PerIdentity:
		return g
	case identity == "":
		return Grant{} // covers nothing
	}
	return Grant{Right: g.Right, Key: strings.ReplaceAll(g.Key, Identity, identity), Prefix: g.Prefix}
}

// Client is an identity with its credentials, rights and quota.
type Client struct {
	// Name is the client's identity.
	Name string
	// Certificates identifies the client by a certificate that has any of these fields.
	Certificates []Field
	// Combinations identifies the client by a certificate that has all fields of one list.
	Combinations [][]Field
	// Tokens are the hashes of the client's access tokens. Tokens are long and random, so they need
	// no slow hash.
	Tokens []TokenHash
	// Ends holds the expiry times of the tokens that expire.
	Ends map[TokenHash]time.Time
	// Grants give the client rights, and Denials take them away.
	Grants, Denials []Grant
	Quota           Quota
	// Limits let the client use a limit of holders beside the one that is fixed for all clients.
	Limits []FixedLimit

	sharedLimits []FixedLimit
}

// TokenHash is the SHA-256 of an access token.
type TokenHash = [sha256.Size]byte

// May reports whether the client has any of rights on key. A nil client has no rights. May does not
// allocate.
func (c *Client) May(rights Right, key []byte) bool {
	if c == nil {
		return false
	}
	for i := range c.Denials {
		if c.Denials[i].covers(rights, key) {
			rights &^= c.Denials[i].Right
		}
	}
	for i := range c.Grants {
		if c.Grants[i].covers(rights, key) {
			return true
		}
	}
	return false
}

// HasAnyRight reports whether the client has any right on any key. A nil client has none.
func (c *Client) HasAnyRight() bool {
	return c != nil && slices.ContainsFunc(c.Grants, func(g Grant) bool { return c.remaining(&g) != 0 })
}

// remaining returns the rights of g, less the ones that a denial removes for all its keys.
func (c *Client) remaining(g *Grant) Right {
	rights := g.Right
	for i := range c.Denials {
		if c.Denials[i].includes(g) {
			rights &^= c.Denials[i].Right
		}
	}
	return rights
}

// matches reports whether the certificate identifies the client.
func (c *Client) matches(certificate Certificate) bool {
	return slices.ContainsFunc(c.Certificates, certificate.Has) ||
		slices.ContainsFunc(c.Combinations, func(all []Field) bool {
			return !slices.ContainsFunc(all, func(f Field) bool { return !certificate.Has(f) })
		})
}

// conditions returns lists of fields. A certificate matches if it has all fields of one list.
func (c *Client) conditions() (all [][]Field) {
	for _, f := range c.Certificates {
		all = append(all, []Field{f})
	}
	return append(all, c.Combinations...)
}

// Field is a field of a certificate and its value.
type Field struct{ Name, Value string }

// sortedFields returns a sorted copy of fields.
func sortedFields(fields []Field) []Field {
	return slices.SortedFunc(slices.Values(fields), func(a, b Field) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Value, b.Value))
	})
}

// Certificate is a client certificate that TLS has verified.
type Certificate interface {
	// Has reports whether the field equals the value or, if it is a list, contains it.
	Has(f Field) bool
	// Expires returns the expiry time, or the zero time if expiry does not matter.
	Expires() time.Time
}

// Credentials identify the client of a connection. The zero value is an anonymous client.
type Credentials struct {
	// Certificate is nil if the client presented none.
	Certificate Certificate
	// Token is the hash of the access token, or nil.
	Token *TokenHash
}
