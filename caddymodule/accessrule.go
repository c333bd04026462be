package caddymodule

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/lockcore/wire/input"
	"github.com/caddylock/caddylock/replication/access"
)

// readRules returns grants and denials, or an error that goes on from whose they are.
func readRules(repl *caddy.Replacer, allow, deny *Allowed) (grants, denials []access.Grant, err error) {
	if grants, err = allow.grants(repl); err != nil {
		return nil, nil, fmt.Errorf("allows %w", err)
	}
	if denials, err = deny.grants(repl); err != nil {
		return nil, nil, fmt.Errorf("denies %w", err)
	}
	return grants, denials, nil
}

// grants returns them, or an error that goes on from what is done with them.
func (a *Allowed) grants(repl *caddy.Replacer) ([]access.Grant, error) {
	var grants []access.Grant
	for _, of := range []struct {
		right access.Right
		keys  []string
	}{
		{access.Acquire, a.Acquire}, {access.Release, a.Release}, {access.Query, a.Query},
	} {
		for _, text := range of.keys {
			grant, err := grantOf(repl, text)
			if err != nil {
				return nil, err
			}
			grant.Right = of.right
			grants = append(grants, grant)
		}
	}
	return grants, nil
}

// grantOf reads a key, or what keys begin with.
func grantOf(repl *caddy.Replacer, text string) (access.Grant, error) {
	key, err := expandKey(repl, text)
	if err != nil {
		return access.Grant{}, err
	}
	begin, prefix := strings.CutSuffix(key, "*")
	switch {
	case key == "" || len(begin) > wire.MaxKey:
		return access.Grant{}, fmt.Errorf("a key of %d bytes; the length must be 1 to %d", len(key), wire.MaxKey)
	case strings.Contains(begin, "*"):
		return access.Grant{}, fmt.Errorf("'%s'; use * only at the end, to match a prefix", text)
	case prefix && strings.HasSuffix(begin, access.Identity):
		return access.Grant{}, fmt.Errorf("'%s', which for a client team-1 would also match the keys of team-10; put a separator between %s and *, such as '%s/*'", text, access.Identity, begin)
	case strings.ContainsAny(begin, "\x00\r\n"):
		return access.Grant{}, fmt.Errorf("%q, but keys cannot contain a line break or a NUL", text)
	}
	return access.Grant{Key: begin, Prefix: prefix, PerIdentity: strings.Contains(begin, access.Identity)}, nil
}

// placeholder is what one looks like.
var placeholder = regexp.MustCompile(`\{[^{}]+\}`)

// expandKey replaces the placeholders that Caddy knows. Braces are common in keys, so others
// stay. An empty placeholder is refused: {env.PREFIX}* would be a rule for all keys.
func expandKey(repl *caddy.Replacer, text string) (key string, err error) {
	key = placeholder.ReplaceAllStringFunc(text, func(found string) string {
		name := found[1 : len(found)-1]
		value, known := repl.GetString(name)
		if !known {
			return found
		}
		value = strings.Trim(value, "\r\n")
		if stray := input.Stray(value, ","); stray != "" {
			err = fmt.Errorf("'%s', where {%s} has %s in it; set it to a key or key prefix and nothing else", text, name, stray)
		}
		if strings.TrimSpace(value) == "" {
			err = emptyPlaceholder("a key that", name)
		}
		return value
	})
	return key, err
}
