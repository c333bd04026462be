package session

import (
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/audit"
	"github.com/caddylock/caddylock/replication/revocation"
)

// Certified is implemented by a connection whose client may have a certificate verified by TLS.
type Certified interface {
	// ClientCertificate returns the certificate, or nil. It is called once.
	ClientCertificate() access.Certificate
}

// Chained is implemented by an [access.Certificate] that can be revoked.
type Chained interface {
	// Chains returns the verified chains from the certificate to trusted authorities.
	Chains() [][]*x509.Certificate
}

// Verified is implemented by a connection whose listener can stop trusting the CA of the client's certificate.
type Verified interface {
	// CARemoved reports whether the newest configuration has taken that CA from the listener, and whether that
	// configuration can no longer fail. It must report the removal before the node gets that configuration's
	// revocation lists. It may be called concurrently, and must not block.
	CARemoved() (removed, final bool)
}

// principal holds a client's credentials. It caches what they mean until the rules or the
// revocation lists change. It is not safe for concurrent use, but may be copied.
type principal struct {
	credentials access.Credentials
	// verified may be nil.
	verified Verified

	rules  *access.Rules
	client *access.Client

	lists   *revocation.Lists
	revoked *x509.Certificate
}

// setAccessToken replaces the access token, which may be empty. Only its hash is kept.
func (p *principal) setAccessToken(token []byte) {
	p.credentials.Token, p.rules, p.client = nil, nil, nil
	if len(token) > 0 {
		p.credentials.Token = new(sha256.Sum256(token))
	}
}

// clientIn returns the client's entry in non-nil rules, or nil if its access token is unknown.
func (p *principal) clientIn(rules *access.Rules) *access.Client {
	if p.rules != rules {
		p.rules, p.client = rules, rules.Identify(&p.credentials)
	}
	return p.client
}

// identity returns the client's name in the rules, or "" if it has none. It reports false for an
// unknown access token.
func (p *principal) identity(rules *access.Rules) (name string, known bool) {
	if rules == nil {
		return "", true
	}
	if client := p.clientIn(rules); client != nil {
		return client.Name, true
	}
	return "", false
}

// isRevoked reports whether the lists contain a certificate of the client's chain.
//
// A corrected list restores the client's rights. But a list has to go together with its CA, so a client that
// is revoked when its CA is removed stays revoked.
func (p *principal) isRevoked(lists *revocation.Lists) bool {
	if p.lists != lists {
		p.lists = lists
		removed, _ := p.caRemoved()
		staysRevoked := removed && p.revoked != nil
		if certificate, ok := p.credentials.Certificate.(Chained); ok && !staysRevoked {
			p.revoked = lists.Revoked(certificate.Chains())
		}
	}
	return p.revoked != nil
}

// caRemoved is [Verified.CARemoved] for any connection. It may be called concurrently with the other methods.
func (p *principal) caRemoved() (removed, final bool) {
	if p.verified == nil {
		return false, false
	}
	return p.verified.CARemoved()
}

// judge decides whether the client may send the request. A cancel is always allowed, because it only
// affects the client's own acquire.
func (p *principal) judge(o *config.Options, r *wire.Request) access.Verdict {
	rights := access.Query
	switch {
	case r.Op == wire.OpCancel:
		return access.Allowed
	case p.isRevoked(o.Revoked):
		return access.NoRight
	case o.Access == nil:
		return access.Allowed
	case r.Op == wire.OpAcquire, r.Op == wire.OpKeep && r.Limit != 0:
		return p.clientIn(o.Access).JudgeAcquire(r.Key, r.Limit)
	case r.Op == wire.OpRelease, r.Op == wire.OpKeep:
		rights = access.Acquire | access.AcquireShared | access.Release
	case r.Monitor != 0:
		rights = access.Acquire | access.AcquireShared
	}
	if p.clientIn(o.Access).May(rights, r.Key) {
		return access.Allowed
	}
	return access.NoRight
}

// hasAnyRight reports whether the client has any right, and returns its identity if so.
func (p *principal) hasAnyRight(o *config.Options) (identity string, ok bool) {
	if p.isRevoked(o.Revoked) || o.Access != nil && !p.clientIn(o.Access).HasAnyRight() {
		return "", false
	}
	return p.identity(o.Access)
}

// certificateExpired reports whether the client has a certificate that is no longer valid. It may
// be called concurrently with the other methods.
func (p *principal) certificateExpired(wall time.Time) bool {
	if p.credentials.Certificate == nil {
		return false
	}
	end := p.credentials.Certificate.Expires()
	return !end.IsZero() && !wall.Before(end)
}

// explain corrects a denial whose real cause is an unknown or expired access token, or a revoked
// certificate. It also returns the name of that certificate.
func (p *principal) explain(d audit.Denial, rules *access.Rules, wall time.Time) (explained audit.Denial, certificate string) {
	if _, known := p.identity(rules); !known {
		d.Reason = audit.DeniedToken
	}
	if end, expired := rules.Expired(p.credentials.Token, wall); expired {
		d.Reason, d.Identity = audit.DeniedEndedToken, end.Identity
	}
	if p.revoked != nil {
		d.Reason = audit.DeniedCertificate
		certificate = fmt.Sprintf("serial=%X of %s", p.revoked.SerialNumber.Bytes(), p.revoked.Issuer)
	}
	return d, certificate
}
