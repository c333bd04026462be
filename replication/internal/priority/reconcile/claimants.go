package reconcile

import (
	"strings"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

// claimant stands for the rights of a client that released an unknown lock.
type claimant string

const (
	// privileged may release any lock, as every client may without access rules.
	privileged claimant = ""
	// anyIdentity is recorded beside each identity. It matches the locks that belong to none.
	anyIdentity claimant = "*"
)

// identityClaimant may release only the locks of its own identity.
func identityClaimant(identity string) claimant { return claimant("=" + identity) }

// limitedClaimant is like identityClaimant, but knows that an identity that may only share the key
// cannot release the locks that belong to none. rules may be nil.
func limitedClaimant(rules *access.Rules, identity string, key []byte) claimant {
	if rules != nil && rules.OnlyShares(identity, key) {
		return claimant(readerMark + identity)
	}
	return identityClaimant(identity)
}

const readerMark = "~"

func (c claimant) isReader() bool { return strings.HasPrefix(string(c), readerMark) }

// identity is the inverse of identityClaimant and limitedClaimant.
func (c claimant) identity() string { return string(c[1:]) }

// recordedAs appends the claimants under which a release is remembered. There are at most two.
func (c claimant) recordedAs(list []claimant) []claimant {
	switch {
	case c == privileged:
		return append(list, privileged)
	case c.isReader():
		return append(list, identityClaimant(c.identity()))
	}
	return append(list, c, anyIdentity)
}

// claimantOf returns the claimant for a refused release or renewal.
func claimantOf(rules *access.Rules, e *lockcore.Effect) claimant {
	if conn, ok := e.Conn.(shards.Receiver); ok && !conn.MayReleaseAny(e.Key) {
		return limitedClaimant(rules, conn.Owner().Identity, e.Key)
	}
	return privileged
}

// claimantsFor returns the claimants that may release this holder's lock.
func (r *Reconciler) claimantsFor(holder *lockcore.Owner) []claimant {
	claimants := []claimant{privileged, identityClaimant(holder.Identity)}
	if !r.env.Options().Access.Knows(holder.Identity) {
		claimants = append(claimants, anyIdentity)
	}
	return claimants
}

// claimantRights are an identity claimant's rights over the locks of others.
type claimantRights struct {
	rules *access.Rules
	by    claimant
}

// MayEnd implements [lockcore.Rights].
func (r claimantRights) MayEnd(holder *lockcore.Owner, _ []byte) bool {
	return !r.by.isReader() && !r.rules.Knows(holder.Identity)
}
