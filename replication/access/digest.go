package access

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"slices"
)

// noRules is the digest of a nil Rules.
const noRules = "none"

// Digest returns a short hash for comparing rules, or "none" for nil. Equivalent rules have the
// same digest in whatever order they were written. It is safe to display, because the access tokens
// behind it are long and random.
func (r *Rules) Digest() string {
	if r == nil {
		return noRules
	}
	return r.digest
}

// computeDigest hashes the rules in a canonical order. If one certificate could match several
// clients, clients with certificates keep their order, because the first match wins.
//
// Nodes of different releases compare digests, so the hashed text must not change. That text
// includes the field names of Grant, Field, Quota, Pattern, PatternQuota and FixedLimit.
func (r *Rules) computeDigest() string {
	h := sha256.New()
	r.anonymous.writeTo(h)
	ordered, keep := slices.Clone(r.clients), mayShareCertificates(r.clients)
	slices.SortStableFunc(ordered, func(a, b Client) int { return digestOrder(&a, &b, keep) })
	for _, c := range ordered {
		c.writeTo(h)
	}
	for _, q := range sorted(r.quotas) {
		_, _ = fmt.Fprintf(h, "quota %q\n", q)
	}
	for _, f := range sorted(r.policy.Limits) {
		_, _ = fmt.Fprintf(h, "shared limit %q\n", f)
	}
	r.operators.writeTo(h)
	return hex.EncodeToString(h.Sum(nil)[:8])
}

// digestOrder sorts by name. With keep, clients with certificates come first and keep their order.
func digestOrder(a, b *Client, keep bool) int {
	if keep && (a.hasCertificate() || b.hasCertificate()) {
		return trueFirst(a.hasCertificate(), b.hasCertificate())
	}
	return cmp.Compare(a.Name, b.Name)
}

func (c *Client) hasCertificate() bool { return len(c.Certificates)+len(c.Combinations) > 0 }

// trueFirst is a comparison that sorts true before false.
func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// singleValuedFields occur at most once in a certificate.
var singleValuedFields = []string{"fingerprint", "public_key_sha256", "subject.common_name", "subject"}

// mayShareCertificates reports whether one certificate could match several clients.
func mayShareCertificates(clients []Client) bool {
	return !slices.ContainsFunc(singleValuedFields, func(field string) bool { return distinguishes(field, clients) })
}

// distinguishes reports whether every client requires a different value of the field.
func distinguishes(field string, clients []Client) bool {
	owners := make(map[string]int)
	for i := range clients {
		for _, fields := range clients[i].conditions() {
			at := slices.IndexFunc(fields, func(f Field) bool { return f.Name == field })
			if at < 0 {
				return false
			}
			if owner, taken := owners[fields[at].Value]; taken && owner != i {
				return false
			}
			owners[fields[at].Value] = i
		}
	}
	return true
}

func (c *Client) writeTo(w io.Writer) {
	conditions := c.conditions()
	for i, fields := range conditions {
		conditions[i] = sortedFields(fields)
	}
	var tokens []string
	for _, t := range c.Tokens {
		tokens = append(tokens, fmt.Sprintf("%x %d", t, c.Ends[t].Unix()))
	}
	_, _ = fmt.Fprintf(w, "client %q %+v\n%q\n%q\n%q\n%q\n",
		c.Name, c.Quota, sorted(conditions), sorted(tokens), c.effective(), sorted(minimalGrants(c.Denials)))
	for _, f := range sorted(c.Limits) {
		_, _ = fmt.Fprintf(w, "limit %q\n", f)
	}
}

// effective returns the grants that remain after denials, in canonical form.
func (c *Client) effective() []string {
	var grants []Grant
	for _, g := range c.Grants {
		g.Right = c.remaining(&g)
		grants = append(grants, g)
	}
	return sorted(minimalGrants(grants))
}

// minimalGrants splits grants into single rights, and drops each one that another includes.
func minimalGrants(grants []Grant) (needed []Grant) {
	for _, right := range allRights {
		var single []Grant
		for _, g := range grants {
			if g.Right&right != 0 && (right != AcquireShared || !includesWith(grants, Acquire, &g)) {
				single = append(single, Grant{Right: right, Key: g.Key, Prefix: g.Prefix})
			}
		}
		slices.SortFunc(single, func(a, b Grant) int { return cmp.Or(cmp.Compare(a.Key, b.Key), trueFirst(a.Prefix, b.Prefix)) })
		last := -1
		for _, g := range single {
			if last < 0 || !needed[last].includes(&g) {
				last = len(needed)
				needed = append(needed, g)
			}
		}
	}
	return needed
}

// includesWith reports whether one of the grants has the right on all keys of g.
func includesWith(grants []Grant, right Right, g *Grant) bool {
	return g.Right&right != 0 || slices.ContainsFunc(grants, func(other Grant) bool { return other.Right&right != 0 && other.includes(g) })
}

// sorted formats the values, sorts them and removes duplicates.
func sorted[T any](all []T) []string {
	texts := make([]string, len(all))
	for i := range all {
		texts[i] = fmt.Sprintf("%+v", all[i])
	}
	slices.Sort(texts)
	return slices.Compact(texts)
}
