package caddymodule

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/internal/durations"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
)

// Quota limits the resources that a client uses across all its connections. A field that is not set
// adds no limit.
type Quota struct {
	// The maximum number of keys that the client may hold.
	MaxKeys int `json:"max_keys,omitempty"`

	// The maximum number of the client's acquires that may wait.
	MaxWaiters int `json:"max_waiters,omitempty"`

	// The maximum number of the client's connections.
	MaxConnections int `json:"max_connections,omitempty"`

	// The longest lease that the client may request.
	MaxLease caddy.Duration `json:"max_lease,omitempty"`
}

// AccessQuota applies a quota to each client that matches one of its patterns.
type AccessQuota struct {
	// Client names. A name that ends in `*` is a prefix, and `*` alone matches all authenticated
	// clients. The word `anonymous` selects the anonymous clients, which share one quota.
	Clients []string `json:"clients,omitempty"`

	Quota
}

// anonymous is the quota pattern for clients without an identity.
const anonymous = "anonymous"

// quotaLimit is one field of a Quota, prepared for validation.
type quotaLimit struct {
	name string
	// value and serverMax are counts or nanoseconds. serverMax is the server-wide limit, or 0 if
	// there is none.
	value, serverMax int64
	format           func(int64) string
}

func (q *Quota) limits(o *replication.Options) []quotaLimit {
	number := func(n int64) string { return fmt.Sprint(n) }
	duration := func(n int64) string { return durations.Text(time.Duration(n)) }
	return []quotaLimit{
		{"max_keys", int64(q.MaxKeys), int64(o.MaxKeys), number},
		{"max_waiters", int64(q.MaxWaiters), int64(o.MaxWaiters), number},
		{"max_connections", int64(q.MaxConnections), int64(o.MaxConnections), number},
		{"max_lease", int64(q.MaxLease), int64(o.MaxLease), duration},
	}
}

// quota validates and converts q. The caller prefixes errors with the quota's owner.
func (q *Quota) quota() (access.Quota, error) {
	for _, l := range q.limits(new(replication.Options)) {
		if l.value < 0 {
			return access.Quota{}, fmt.Errorf("has the quota %s %s; write a value above 0, or leave it out for no limit", l.name, l.format(l.value))
		}
	}
	if lease := time.Duration(q.MaxLease); lease > 0 && lease < time.Millisecond {
		return access.Quota{}, fmt.Errorf(`has the quota max_lease %s; write a duration with its unit, such as "1h"`, lease)
	}
	return access.Quota{
		MaxKeys: q.MaxKeys, MaxWaiters: q.MaxWaiters, MaxConnections: q.MaxConnections, MaxLease: time.Duration(q.MaxLease),
	}, nil
}

// checkWithin returns an error if the quota exceeds a server-wide limit.
func (q *Quota) checkWithin(o *replication.Options) error {
	for _, l := range q.limits(o) {
		if l.serverMax > 0 && l.value > l.serverMax {
			return fmt.Errorf("has the quota %s %s, more than the server-wide limit of %s; lower it, or raise %s in the global lock block",
				l.name, l.format(l.value), l.format(l.serverMax), l.name)
		}
	}
	return nil
}

// checkQuotas returns an error if a quota could never be reached. o must hold the configured
// limits, before they are lowered to fit this machine.
func (a *Access) checkQuotas(o replication.Options) error {
	if a == nil {
		return nil
	}
	for i := range a.Clients {
		if err := a.Clients[i].checkWithin(&o); err != nil {
			return fmt.Errorf("access client '%s' %w", a.Clients[i].Name, err)
		}
	}
	for i := range a.Quotas {
		if err := a.Quotas[i].checkWithin(&o); err != nil {
			return fmt.Errorf("access quota '%s' %w", strings.Join(a.Quotas[i].Clients, " "), err)
		}
	}
	return nil
}

// patternQuotas converts the quota blocks. The caller prefixes errors with "access".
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
		quota, err := q.quota()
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
			quotas = append(quotas, access.PatternQuota{Pattern: pattern, Quota: quota})
		}
	}
	return quotas, nil
}

// pattern parses a quota's name pattern. The caller prefixes errors with the pattern.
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
	}
	return p, nil
}

// coversNoOne reports whether a quota's valid pattern matches no client.
func (a *Access) coversNoOne(text string) bool {
	p, _ := a.pattern(text)
	return text != anonymous && !slices.ContainsFunc(a.Clients, func(c AccessClient) bool { return p.Matches(c.Name) })
}

// maxSuggestedNames limits the client names that a warning lists.
const maxSuggestedNames = 8

// suggestNames returns advice for a pattern that matches no client.
func (a *Access) suggestNames() string {
	names := make([]string, len(a.Clients))
	for i := range a.Clients {
		names[i] = a.Clients[i].Name
	}
	if len(names) == 0 {
		return "access defines no clients; add client blocks, or use the word anonymous for clients without a name"
	}
	more := ""
	if len(names) > maxSuggestedNames {
		names, more = names[:maxSuggestedNames], " and others"
	}
	return "write one of " + strings.Join(names, ", ") + more + ", a pattern such as team-*, or the word anonymous for clients without a name"
}
