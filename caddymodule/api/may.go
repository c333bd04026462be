package api

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/access"
)

// Anonymous stands for clients without an identity in access queries and quotas.
const Anonymous = "anonymous"

// AccessQuery asks whether the access rules allow an operation.
type AccessQuery struct {
	// Identity is the client's name in the access rules. It is [Anonymous] or empty for an
	// anonymous client.
	Identity string
	// Op is "acquire", "keep", "release" or "query".
	Op  string
	Key string
	// Holder is the identity that holds the lock to renew or release. Nil means the client itself.
	Holder *string
}

// AccessDecision is the answer to an [AccessQuery].
type AccessDecision struct {
	// Identity is empty for an anonymous client.
	Identity string `json:"identity"`
	Op       string `json:"op"`
	Key
	// Holder is the identity that holds the lock. Nil means the client itself.
	Holder  *string `json:"holder,omitempty"`
	Allowed bool    `json:"allowed"`
	// Rule is the deciding rule, such as "allow acquire deploy/*". It is empty if no rule matches.
	Rule string `json:"rule"`
	// RuleOf is the client whose block contains the rule. It is empty for a global rule.
	RuleOf string `json:"rule_of"`
	// Because is the reason as a sentence.
	Because string `json:"because"`
	// Quota is nil if the client has none.
	Quota *Quota `json:"quota,omitempty"`
}

// Quota limits a client's concurrent usage. A zero field sets no limit.
type Quota struct {
	MaxKeys        int     `json:"max_keys,omitempty"`
	MaxWaiters     int     `json:"max_waiters,omitempty"`
	MaxConnections int     `json:"max_connections,omitempty"`
	MaxLease       Seconds `json:"max_lease,omitempty"`
}

// ops lists the valid values of [AccessQuery.Op].
var ops = []string{"acquire", "keep", "release", "query"}

// Evaluate answers the query according to rules, which may be nil. It fails if the query is
// invalid.
func (q AccessQuery) Evaluate(rules *access.Rules) (*AccessDecision, error) {
	if err := q.check(); err != nil {
		return nil, err
	}
	m := &AccessDecision{Op: q.Op, Key: KeyOf(q.Key)}
	if rules == nil {
		m.Identity, m.Allowed = withoutAnonymous(q.Identity), true
		if q.Holder != nil {
			m.Holder = new(withoutAnonymous(*q.Holder))
		}
		m.Because = "there are no access rules, so every client may do everything"
		return m, nil
	}
	var err error
	if m.Identity, err = resolveIdentity(rules, q.Identity); err != nil {
		return nil, err
	}
	holder := m.Identity
	if q.Holder != nil {
		if holder = *q.Holder; !rules.Knows(holder) {
			holder = withoutAnonymous(holder)
		}
		m.Holder = &holder
	}
	m.decide(rules, holder)
	if m.Holder != nil && holder != "" && !rules.Knows(holder) {
		m.Because += fmt.Sprintf("; the rules have no client %q, so its locks are treated as anonymous", holder)
	}
	if quota := rules.QuotaOf(m.Identity); quota != (access.Quota{}) {
		m.Quota = &Quota{quota.MaxKeys, quota.MaxWaiters, quota.MaxConnections, Seconds(quota.MaxLease)}
	}
	return m, nil
}

// withoutAnonymous maps [Anonymous] to the empty identity.
func withoutAnonymous(name string) string {
	if name == Anonymous {
		return ""
	}
	return name
}

func (q *AccessQuery) check() error {
	switch {
	case !slices.Contains(ops, q.Op):
		return fmt.Errorf("unknown operation %q; use one of %s", q.Op, strings.Join(ops, ", "))
	case q.Key == "" || len(q.Key) > wire.MaxKey || strings.ContainsAny(q.Key, "\x00\r\n"):
		return fmt.Errorf("invalid key %q; use 1 to %d bytes without line breaks", q.Key, wire.MaxKey)
	case q.Holder != nil && q.Op != "keep" && q.Op != "release":
		return errors.New("a holder applies only to keep and release; leave it out")
	}
	return nil
}

// resolveIdentity returns the identity for name. A client that is really called "anonymous" takes
// precedence over [Anonymous].
func resolveIdentity(rules *access.Rules, name string) (identity string, err error) {
	switch {
	case rules.Knows(name):
		return name, nil
	case withoutAnonymous(name) == "":
		return "", nil
	}
	names := append(rules.Names(), Anonymous)
	const most = 10
	if len(names) > most {
		names = append(names[:most-1], "others, or "+Anonymous)
	}
	return "", fmt.Errorf("the access rules have no client %q; use one of %s", name, strings.Join(names, ", "))
}

func (m *AccessDecision) decide(rules *access.Rules, holder string) {
	rights := access.Acquire
	switch m.Op {
	case "query":
		rights = access.Query
	case "keep", "release":
		rights = rules.RightsToRelease(m.Identity, holder)
	}
	decision := rules.Decide(m.Identity, rights, []byte(m.Raw()))
	m.Allowed, m.RuleOf = decision.Allowed, decision.Owner
	if decision.Rule.Right == 0 {
		m.Because = "no rule allows it"
		if rights == access.Release {
			m.Because += "; a lock of another client needs a rule 'allow release'"
		}
		return
	}
	m.Rule = "deny " + decision.Rule.Text()
	if m.Allowed {
		m.Rule = "allow " + decision.Rule.Text()
	}
	m.Because = fmt.Sprintf("'%s' for all clients", m.Rule)
	if m.RuleOf != "" {
		m.Because = fmt.Sprintf("'%s' in the block of %s", m.Rule, m.RuleOf)
	}
}

func serveMay(v *view, w http.ResponseWriter, r *http.Request) error {
	p, err := parseParameters(r, "identity", "op", "key", "holder")
	if err != nil {
		return err
	}
	q := AccessQuery{Identity: p.text("identity"), Op: p.text("op"), Key: p.text("key")}
	if p.values.Has("holder") {
		q.Holder = new(p.text("holder"))
	}
	if err := v.requireAllKeys("test the access rules"); err != nil {
		return err
	}
	m, err := q.Evaluate(v.node.Options().Access)
	if err != nil {
		return &Error{http.StatusBadRequest, err}
	}
	return writeJSON(w, m)
}
