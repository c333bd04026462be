package caddymodule

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
)

// Quota is how much the connections of a client may have together at a time. What is not
// set has no limit of its own.
type Quota struct {
	// How many keys it may hold.
	MaxKeys int `json:"max_keys,omitempty"`

	// How many of its acquires may wait.
	MaxWaiters int `json:"max_waiters,omitempty"`

	// How many connections it may have.
	MaxConnections int `json:"max_connections,omitempty"`

	// The longest lease it may ask for.
	MaxLease caddy.Duration `json:"max_lease,omitempty"`
}

// AccessQuota is the quota of each client that one of its patterns matches.
type AccessQuota struct {
	// Names of clients. One that ends in * stands for all that begin with what is before it,
	// and * alone for all clients with a name. The word anonymous stands for the clients
	// without a name, all together.
	Clients []string `json:"clients,omitempty"`

	Quota
}

// anonymous is what clients without a name are called in a configuration.
const anonymous = "anonymous"

// bound is one of the limits of a quota, as people write it.
type bound struct {
	name string
	// value and most are numbers or nanoseconds; most is what the lock server allows to all
	// clients together, 0 for no such limit.
	value, most int64
	// text writes a value.
	text func(int64) string
}

func (q *Quota) bounds(o *replication.Options) []bound {
	number := func(n int64) string { return fmt.Sprint(n) }
	duration := func(n int64) string { return time.Duration(n).String() }
	return []bound{
		{"max_keys", int64(q.MaxKeys), int64(o.MaxKeys), number},
		{"max_waiters", int64(q.MaxWaiters), int64(o.MaxWaiters), number},
		{"max_connections", int64(q.MaxConnections), int64(o.MaxConnections), number},
		{"max_lease", int64(q.MaxLease), int64(o.MaxLease), duration},
	}
}

// quota returns what the node goes by, or an error that goes on from whose it is.
func (q *Quota) quota() (access.Quota, error) {
	for _, b := range q.bounds(new(replication.Options)) {
		if b.value < 0 {
			return access.Quota{}, fmt.Errorf("has the quota %s %s; write a value above 0, or leave it out for no limit", b.name, b.text(b.value))
		}
	}
	if lease := time.Duration(q.MaxLease); lease > 0 && lease < time.Millisecond {
		return access.Quota{}, fmt.Errorf(`has the quota max_lease %s; write a duration with its unit, such as "1h"`, lease)
	}
	return access.Quota{
		MaxKeys: q.MaxKeys, MaxWaiters: q.MaxWaiters, MaxConnections: q.MaxConnections, MaxLease: time.Duration(q.MaxLease),
	}, nil
}

// exceeds returns an error if the quota allows more than the lock server to all clients.
func (q *Quota) exceeds(o *replication.Options) error {
	for _, b := range q.bounds(o) {
		if b.most > 0 && b.value > b.most {
			return fmt.Errorf("has the quota %s %s, more than the server-wide limit of %s; lower it, or raise %s in the global lock block",
				b.name, b.text(b.value), b.text(b.most), b.name)
		}
	}
	return nil
}

// checkQuotas returns an error if a quota could never be reached. o has the limits as
// they are configured, not as this machine lowers them.
func (a *Access) checkQuotas(o replication.Options) error {
	if a == nil {
		return nil
	}
	for i := range a.Clients {
		if err := a.Clients[i].exceeds(&o); err != nil {
			return fmt.Errorf("access client '%s' %w", a.Clients[i].Name, err)
		}
	}
	for i := range a.Quotas {
		if err := a.Quotas[i].exceeds(&o); err != nil {
			return fmt.Errorf("access quota '%s' %w", strings.Join(a.Quotas[i].Clients, " "), err)
		}
	}
	return nil
}

// patternQuotas returns those of the patterns, or an error that goes on from "access".
func (a *Access) patternQuotas() (quotas []access.PatternQuota, err error) {
	seen := make(map[access.Pattern]bool)
	for i := range a.Quotas {
		q := &a.Quotas[i]
		switch {
		case len(q.Clients) == 0:
			return nil, errors.New("has a quota that names no client; add names or patterns, such as team-*")
		case q.Quota == Quota{}:
			return nil, fmt.Errorf("quota '%s' has no limit; add max_keys, max_waiters, max_connections or max_lease to its block, { … }", strings.Join(q.Clients, " "))
		}
		bounds, err := q.quota()
		if err != nil {
			return nil, fmt.Errorf("quota '%s' %w", strings.Join(q.Clients, " "), err)
		}
		for _, text := range q.Clients {
			pattern, err := a.pattern(text)
			if err == nil && seen[pattern] {
				err = errors.New("appears twice; merge the two blocks")
			}
			if err != nil {
				return nil, fmt.Errorf("quota '%s' %w", text, err)
			}
			seen[pattern] = true
			quotas = append(quotas, access.PatternQuota{Pattern: pattern, Quota: bounds})
		}
	}
	return quotas, nil
}

// pattern reads the pattern of a quota, or returns an error that goes on from it.
func (a *Access) pattern(text string) (p access.Pattern, err error) {
	isClient := func(matches func(name string) bool) bool {
		return slices.ContainsFunc(a.Clients, func(c AccessClient) bool { return matches(c.Name) })
	}
	if text == anonymous {
		if isClient(func(name string) bool { return name == anonymous }) {
			return p, errors.New("could mean the client of that name or all anonymous clients; set the limits in that client's block, or rename the client")
		}
		return p, nil
	}
	p.Name, p.Prefix = strings.CutSuffix(text, "*")
	switch {
	case text == "":
		return p, errors.New("is empty; write the name of a client, such as team-a, or a pattern, such as team-*")
	case strings.Contains(p.Name, "*") && !isClient(func(name string) bool { return name == text }):
		return p, errors.New("has * before its end; use * only at the end, to match a prefix")
	case !isClient(p.Matches):
		return p, fmt.Errorf("matches no client; %s", a.names())
	}
	return p, nil
}

// mostNames is how many clients a message names.
const mostNames = 8

// names says which clients there are.
func (a *Access) names() string {
	names := make([]string, len(a.Clients))
	for i := range a.Clients {
		names[i] = a.Clients[i].Name
	}
	if len(names) == 0 {
		return "access defines no clients; add client blocks, or use the word anonymous for clients without a name"
	}
	more := ""
	if len(names) > mostNames {
		names, more = names[:mostNames], " and others"
	}
	return "write one of " + strings.Join(names, ", ") + more + ", a pattern such as team-*, or the word anonymous for clients without a name"
}

// quotaOptions are those that bound what a client may have.
func quotaOptions[T any](quota func(*T) *Quota) []option[T] {
	return []option[T]{
		numberOption("max_keys", "1000", func(t *T) *int { return &quota(t).MaxKeys }),
		numberOption("max_waiters", "1000", func(t *T) *int { return &quota(t).MaxWaiters }),
		numberOption("max_connections", "100", func(t *T) *int { return &quota(t).MaxConnections }),
		durationOption("max_lease", "1h", func(t *T) *caddy.Duration { return &quota(t).MaxLease }),
	}
}

// configuredLimits returns the options with the limits that are configured, or else the usual
// ones.
func (a *App) configuredLimits(o replication.Options) replication.Options {
	o.MaxConnections = cmp.Or(a.MaxConnections, replication.DefaultOptions().MaxConnections)
	return o
}
