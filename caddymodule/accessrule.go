package caddymodule

import (
	"fmt"
	"strings"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/internal/typo"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/access"
)

// resolveRules converts allow and deny rules. The caller prefixes errors with their owner.
func resolveRules(repl *caddy.Replacer, allow, deny *Allowed) (grants, denials []access.Grant, err error) {
	if grants, err = allow.grants(repl); err != nil {
		return nil, nil, fmt.Errorf("allows %w", err)
	}
	if denials, err = deny.grants(repl); err != nil {
		return nil, nil, fmt.Errorf("denies %w", err)
	}
	return grants, withOtherForms(denials), nil
}

// withOtherForms adds a denial for the other Unicode form of each key. Both forms look the same, so
// an operator can neither see which one a rule has nor type the other.
func withOtherForms(denials []access.Grant) []access.Grant {
	for _, denial := range denials {
		for _, denial.Key = range typo.OtherForms(denial.Key) {
			denials = append(denials, denial)
		}
	}
	return denials
}

func (a *Allowed) grants(repl *caddy.Replacer) ([]access.Grant, error) {
	return parseGrants(repl, []rule{
		{access.Acquire, a.Acquire}, {access.AcquireShared, a.AcquireShared}, {access.Release, a.Release}, {access.Query, a.Query},
	})
}

// rule is a right with its configured keys.
type rule struct {
	right access.Right
	keys  []string
}

// parseGrants returns a grant for each key. The caller prefixes errors with "allows" or "denies".
func parseGrants(repl *caddy.Replacer, rules []rule) (grants []access.Grant, err error) {
	for _, r := range rules {
		for _, text := range r.keys {
			grant, err := parseGrant(repl, text)
			if err != nil {
				return nil, err
			}
			grant.Right = r.right
			grants = append(grants, grant)
		}
	}
	return grants, nil
}

// parseGrant parses the key or key prefix of a rule.
func parseGrant(repl *caddy.Replacer, text string) (access.Grant, error) {
	key, err := expandKey(repl, text)
	if err != nil {
		return access.Grant{}, err
	}
	stem, prefix := strings.CutSuffix(key, "*")
	switch {
	case key == "" || len(stem) > wire.MaxKey:
		return access.Grant{}, fmt.Errorf("a key of %d bytes; the length must be 1 to %d", len(key), wire.MaxKey)
	case strings.Contains(stem, "*") && typo.IsComment(key):
		return access.Grant{}, fmt.Errorf("'%s', which is a key and not a comment; remove the comment, or in a Caddyfile start it with #", text)
	case strings.Contains(stem, "* ") || strings.Contains(stem, "*,"):
		return access.Grant{}, fmt.Errorf("'%s', which is one key with * before its end; write each key as a value of its own, without commas", text)
	case strings.Contains(stem, "*"):
		return access.Grant{}, fmt.Errorf("'%s'; use * only at the end, to match a prefix", text)
	case prefix && strings.HasSuffix(stem, access.Identity):
		return access.Grant{}, fmt.Errorf("'%s', which for a client team-1 would also match the keys of team-10; put a separator between %s and *, such as '%s/*'", text, access.Identity, stem)
	case strings.ContainsAny(stem, "\x00\r\n"):
		return access.Grant{}, fmt.Errorf("%q, but keys cannot contain a line break or a NUL", text)
	}
	return access.Grant{Key: stem, Prefix: prefix, PerIdentity: strings.Contains(stem, access.Identity)}, nil
}
