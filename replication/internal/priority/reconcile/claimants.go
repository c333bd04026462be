package reconcile

import (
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

// identity is the inverse of identityClaimant.
func (c claimant) identity() string { return string(c[1:]) }

// recordedAs returns the claimants under which a release is remembered.
func (c claimant) recordedAs() []claimant {
	if c == privileged {
		return []claimant{privileged}
	}
	return []claimant{c, anyIdentity}
}

// claimantOf returns the claimant for a refused release or renewal.
func claimantOf(e *lockcore.Effect) claimant {
	if conn, ok := e.Conn.(shards.Receiver); ok && !conn.MayReleaseAny(e.Key) {
		return identityClaimant(conn.Owner().Identity)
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
type claimantRights struct{ rules *access.Rules }

// MayEnd implements [lockcore.Rights].
func (r claimantRights) MayEnd(holder *lockcore.Owner, _ []byte) bool {
	return !r.rules.Knows(holder.Identity)
}
