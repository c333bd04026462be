package caddymodule

import (
	"errors"
	"fmt"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig/caddyfile"

	"github.com/caddylock/caddylock/caddymodule/internal/option"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/lockcore/wire/input"
	"github.com/caddylock/caddylock/replication/access"
)

// AccessLimit fixes the limit of holders for keys. An acquire with another limit is rejected.
type AccessLimit struct {
	// The limit that acquires must have, from 1 (exclusive) to 1,000,000.
	Holders int `json:"holders,omitempty"`

	// The keys, in the syntax of `allow` but without `{identity}`. If several rules cover a key, the
	// most specific one applies.
	Keys []string `json:"keys,omitempty"`
}

const limitExample = "limit 5 pools/encoders"

// limitOption is a limit rule, which takes a number and its keys.
func limitOption[T any](field func(*T) *[]AccessLimit) option.Option[T] {
	return option.Option[T]{Name: "limit", Repeatable: true, Read: func(d *caddyfile.Dispenser, into *T) error {
		limit, err := readLimit(d)
		*field(into) = append(*field(into), limit)
		return err
	}}
}

func readLimit(d *caddyfile.Dispenser) (limit AccessLimit, err error) {
	const advice = "write the number of holders and then the keys, such as '" + limitExample + "'"
	if !d.NextArg() {
		return limit, errors.New("is incomplete; " + advice)
	}
	switch limit.Holders, err = input.Number(d.Val()); {
	case d.Val() == "*":
		return limit, errors.New("cannot be '*'; write a number, or give readers the right acquire_shared")
	case errors.Is(err, input.ErrNoNumber):
		return limit, fmt.Errorf("cannot be '%s'; %s", d.Val(), advice)
	case err != nil:
		return limit, fmt.Errorf("cannot be '%s': %w", d.Val(), err)
	}
	if marker, _ := option.Comment(d); marker != "" {
		return limit, option.CommentError(marker)
	}
	if limit.Keys, err = readKeys(d, nil); err != nil {
		return limit, err
	}
	if len(limit.Keys) == 0 {
		return limit, errors.New("is incomplete; " + advice)
	}
	return limit, option.NoBlock(d, limitExample)
}

// resolveLimits converts the limit rules of one block. The caller prefixes errors with their owner.
func resolveLimits(repl *caddy.Replacer, limits []AccessLimit) (fixed []access.FixedLimit, err error) {
	var all []access.Grant
	holders := make(map[access.Grant]int)
	for _, l := range limits {
		keys, err := l.keys(repl)
		if err != nil {
			return nil, err
		}
		for _, key := range withOtherForms(keys) {
			if first, seen := holders[key]; !seen {
				holders[key], all = l.Holders, append(all, key)
			} else if first != l.Holders {
				return nil, fmt.Errorf("has the limits %d and %d for '%s'; keep one, or move one into the blocks of the clients that may use it", first, l.Holders, key.Text())
			}
		}
	}
	for _, key := range all {
		fixed = append(fixed, access.FixedLimit{Holders: uint32(holders[key]), Key: key.Key, Prefix: key.Prefix}) //nolint:gosec // keys has checked the range
	}
	return fixed, nil
}

// keys validates the rule, and returns its keys as grants without a right.
func (l *AccessLimit) keys(repl *caddy.Replacer) ([]access.Grant, error) {
	if l.Holders < 1 || l.Holders > wire.MaxLimit {
		return nil, fmt.Errorf("has a limit of %d holders; write a number from 1 to %d", l.Holders, wire.MaxLimit)
	}
	if len(l.Keys) == 0 {
		return nil, fmt.Errorf("has the limit %d without keys; add the keys that it applies to", l.Holders)
	}
	keys, err := parseGrants(repl, []rule{{keys: l.Keys}})
	if err != nil {
		return nil, fmt.Errorf("has a limit for %w", err)
	}
	for _, key := range keys {
		if key.PerIdentity {
			return nil, fmt.Errorf("has a limit for '%s', which would not bind other clients; write the name in place of %s", key.Text(), access.Identity)
		}
	}
	return keys, nil
}
