package commands

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/keypattern"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const poolHelp = `With --or or --any the keys form a pool, and it takes any free one, or --take of them.
--any makes a member of each key argument, and expands {0..3} and {a,b} in them.`

func (f *acquireFlags) addPoolFlags() {
	f.set.StringArrayVar(&f.or, "or", nil, "take this `KEY` instead if it is free first; may be repeated")
	f.set.BoolVar(&f.anyOf, "any", false, "take any free one of the keys, as in --any 'gpu/{0..3}'")
	f.set.IntVar(&f.take, "take", 1, "take `N` keys of the pool together")
}

func (f *acquireFlags) isPool() bool { return f.anyOf || f.or != nil }

func (f *acquireFlags) checkPool() error {
	switch {
	case f.isPool() && f.and != nil:
		return cli.UsageErrorf("--and cannot be combined with --or or --any; put one run inside another")
	case !f.isPool() && f.set.Changed("take"):
		return cli.UsageErrorf("--take needs a pool; name its keys with --or or --any")
	}
	return nil
}

// members returns the keys of a pool, from the arguments and --or.
func (f *acquireFlags) members(args []string, warn func(string)) (keys []string, err error) {
	for _, arg := range slices.Concat(args, f.or) {
		words := []string{arg}
		if f.anyOf {
			words, err = keypattern.Keys(arg)
		}
		if err != nil {
			return nil, cli.UsageErrorf("invalid pattern %.80q: %w", arg, err)
		}

		for _, word := range words {
			key, err := cli.ParseKey(word)
			if err != nil {
				return nil, err
			}
			keys = append(keys, key)
		}
	}

	if i := slices.IndexFunc(keys, nearRange.MatchString); f.anyOf && i >= 0 {
		meant := nearRange.ReplaceAllString(keys[i], "{$1..$2}")
		warn(fmt.Sprintf("warning: %q is one key; for a range, write %q", keys[i], meant))
	}
	if err := wire.CheckPool(wire.MembersOf(keys, 0), f.take); err != nil {
		return nil, cli.UsageErrorf("%w", err)
	}
	if f.monitor != 0 && len(keys) > 1 {
		return nil, cli.UsageErrorf("--monitor contradicts a pool of %d keys: a monitored job needs the same key in every run", len(keys))
	}
	return keys, nil
}

// nearRange matches what other tools take for a range, such as {0-3}, {0:3} or [0-3].
var nearRange = regexp.MustCompile(`[{\[](\d+)(?:-|:|\.\.)(\d+)[}\]]`)

// describeDemand returns a phrase such as `2 of "gpu/{0..3}"`.
func (f *acquireFlags) describeDemand(pool string) string {
	return fmt.Sprintf("%d of %q", f.take, pool)
}

// awaitedKeys returns the keys in whose queues the request may wait, in that order.
func (r *request) awaitedKeys() []string {
	if r.flags.isPool() {
		return []string{wire.PoolName(wire.MembersOf(r.keys, 0))}
	}
	return slices.Sorted(slices.Values(r.keys))
}
