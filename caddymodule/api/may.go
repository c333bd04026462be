package api

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/lockcore/wire/input"
	"github.com/caddylock/caddylock/replication/access"
)

// ops lists the valid values of a query's Op.
var ops = []string{"acquire", "keep", "release", "query"}

// AccessQuery asks whether the access rules allow an operation.
type AccessQuery adminapi.AccessQuery

// Evaluate answers the query according to rules, which may be nil. It fails if the query is invalid.
func (q AccessQuery) Evaluate(rules *access.Rules) (*adminapi.AccessDecision, error) {
	if err := checkQuery(q); err != nil {
		return nil, err
	}
	limit, limitText, err := parseLimit(q.Limit)
	if err != nil {
		return nil, err
	}
	d := &adminapi.AccessDecision{Op: q.Op, Key: adminapi.KeyOf(q.Key), Limit: limitText}
	if rules == nil {
		d.Identity, d.Allowed = withoutAnonymous(q.Identity), true
		if q.Holder != nil {
			d.Holder = new(withoutAnonymous(*q.Holder))
		}
		d.Because = "there are no access rules, so every client may do everything"
		return d, nil
	}
	if d.Identity, err = resolveIdentity(rules, q.Identity); err != nil {
		return nil, err
	}
	holder := d.Identity
	if q.Holder != nil {
		if holder = *q.Holder; !rules.Knows(holder) {
			holder = withoutAnonymous(holder)
		}
		d.Holder = &holder
	}
	if q.Op == "acquire" {
		decideAcquire(d, rules, limit)
	} else {
		decideOther(d, rules, holder)
	}
	if d.Holder != nil && holder != "" && !rules.Knows(holder) {
		d.Because += fmt.Sprintf("; the rules have no client %q, so its locks are treated as anonymous", holder)
	}
	if quota := rules.QuotaOf(d.Identity); quota != (access.Quota{}) {
		d.Quota = &adminapi.Quota{MaxKeys: quota.MaxKeys, MaxWaiters: quota.MaxWaiters, MaxConnections: quota.MaxConnections, MaxLease: adminapi.Seconds(quota.MaxLease)}
	}
	return d, nil
}

// withoutAnonymous maps [adminapi.Anonymous] to the empty identity.
func withoutAnonymous(name string) string {
	if name == adminapi.Anonymous {
		return ""
	}
	return name
}

func checkQuery(q AccessQuery) error {
	switch {
	case !slices.Contains(ops, q.Op):
		return fmt.Errorf("unknown operation %q; use one of %s", q.Op, strings.Join(ops, ", "))
	case q.Key == "" || len(q.Key) > wire.MaxKey || strings.ContainsAny(q.Key, "\x00\r\n"):
		return fmt.Errorf("invalid key %q; use 1 to %d bytes without line breaks", q.Key, wire.MaxKey)
	case q.Holder != nil && q.Op != "keep" && q.Op != "release":
		return errors.New("a holder applies only to keep and release; leave it out")
	case q.Limit != "" && q.Op != "acquire":
		return errors.New("a limit applies only to acquire; leave it out")
	}
	return nil
}

// parseLimit returns the limit of an acquire, and its text unless it is exclusive.
func parseLimit(text string) (limit uint32, normal string, err error) {
	if text == "*" {
		return wire.Unlimited, text, nil
	}
	n, err := input.Number(cmp.Or(text, "1"))
	switch {
	case err != nil || n < 1 || n > wire.MaxLimit:
		return 0, "", fmt.Errorf("invalid limit %q; use a number from 1 to %d, or * for a shared lock", text, wire.MaxLimit)
	case n == 1:
		return 1, "", nil
	}
	return uint32(n), strconv.Itoa(n), nil
}

// resolveIdentity returns the identity for name. A client that is really called "anonymous" takes
// precedence over [adminapi.Anonymous].
func resolveIdentity(rules *access.Rules, name string) (identity string, err error) {
	switch {
	case rules.Knows(name):
		return name, nil
	case withoutAnonymous(name) == "":
		return "", nil
	}
	names := append(rules.Names(), adminapi.Anonymous)
	const maxNames = 10
	if len(names) > maxNames {
		names = append(names[:maxNames-1], "others, or "+adminapi.Anonymous)
	}
	return "", fmt.Errorf("the access rules have no client %q; use one of %s", name, strings.Join(names, ", "))
}

func decideAcquire(d *adminapi.AccessDecision, rules *access.Rules, limit uint32) {
	key := []byte(d.Raw())
	terms := rules.Terms(d.Identity, key, limit)
	decide(d, rules, terms.Right)
	switch {
	case !d.Allowed && d.Rule == "" && rules.Decide(d.Identity, access.AcquireShared, key).Allowed:
		d.Because += "; 'allow acquire_shared' covers only a shared lock, or a limit that a rule fixes"
	case d.Allowed && !terms.Accepts(limit):
		fixed := cmp.Or(terms.Shared, terms.Own)
		d.Allowed, d.Rule, d.RuleOf = false, fixed.Text(), ""
		if fixed == terms.Own {
			d.RuleOf = d.Identity
		}
		d.Because = fmt.Sprintf("%s requires the limit %d", ruleWithOwner(d), fixed.Holders)
	}
}

func decideOther(d *adminapi.AccessDecision, rules *access.Rules, holder string) {
	if d.Op == "query" {
		decide(d, rules, access.Query)
	} else {
		decide(d, rules, rules.RightsToRelease(d.Identity, holder))
	}
}

// decide answers by the rule that gives or takes the rights.
func decide(d *adminapi.AccessDecision, rules *access.Rules, rights access.Right) {
	decision := rules.Decide(d.Identity, rights, []byte(d.Raw()))
	d.Allowed, d.RuleOf = decision.Allowed, decision.Owner
	if decision.Rule.Right == 0 {
		d.Because = "no rule allows it"
		if rights == access.Release {
			d.Because += "; a lock of another client needs a rule 'allow release'"
		}
		return
	}
	d.Rule = "deny " + decision.Rule.Text()
	if d.Allowed {
		d.Rule = "allow " + decision.Rule.Text()
	}
	d.Because = ruleWithOwner(d)
}

func ruleWithOwner(d *adminapi.AccessDecision) string {
	if d.RuleOf != "" {
		return fmt.Sprintf("'%s' in the block of %s", d.Rule, d.RuleOf)
	}
	return fmt.Sprintf("'%s' for all clients", d.Rule)
}

func serveMay(v *view, w http.ResponseWriter, r *http.Request) error {
	p, err := parseParameters(r, "identity", "op", "key", "holder", "limit")
	if err != nil {
		return err
	}
	q := AccessQuery{Identity: p.Get("identity"), Op: p.Get("op"), Key: p.Get("key"), Limit: p.Get("limit")}
	if p.Has("holder") {
		q.Holder = new(p.Get("holder"))
	}
	if err := v.requireAllKeys("test the access rules"); err != nil {
		return err
	}
	d, err := q.Evaluate(v.node.Options().Access)
	if err != nil {
		return &Error{http.StatusBadRequest, err}
	}
	return writeJSON(w, d)
}
