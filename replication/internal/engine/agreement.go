package engine

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/selfcheck"
)

// Agreement notices peers whose secret or settings differ from this node's. Heartbeats carry both, so
// an operator learns of a difference before a failover makes it matter. The caller serialises all
// methods.
type Agreement struct {
	env    *env.Env
	config config.Cluster
	// configVersion counts the reloads.
	configVersion int
	mismatches    map[string]*mismatch
	// settings are the compared values of the options settingsOf.
	settings   []setting
	settingsOf *config.Options
}

// PeerAgreement is the comparison with one peer. It lasts as long as the link.
type PeerAgreement struct {
	Addr string
	// SentGrants is the version of the last grants that the peer has been sent.
	SentGrants uint64

	secretDiffers bool
	settings      map[string]string
	sentSettings  settingsVersion
	profile       selfcheck.Profile
	sentProfile   *selfcheck.Profile
	// unreachable reports whether the peer has failed its self-check.
	unreachable bool
}

// NewAgreement returns an Agreement that needs Configure.
func NewAgreement(e *env.Env) *Agreement {
	return &Agreement{env: e, mismatches: make(map[string]*mismatch)}
}

// Configure applies a configuration. Call it at every reload.
func (a *Agreement) Configure(cfg config.Cluster) {
	a.config = cfg
	a.configVersion++
}

// SecretMark returns the mark for a heartbeat to the given peer.
func (a *Agreement) SecretMark(to string) string { return a.sign("heartbeat", to, "") }

// Heard compares the mark and the settings of a heartbeat. settings may be nil.
func (a *Agreement) Heard(p *PeerAgreement, secretMark string, settings map[string]string) {
	a.compareSecrets(p, secretMark)
	a.compareSettings(p, settings)
}

// describe adds what a linked peer has said about itself to its status.
func (a *Agreement) describe(p *PeerAgreement, s *Peer) {
	s.Version, s.Journal = p.profile.Version, p.settings["journal"]
	s.ShutsOutClients = p.unreachable

	var differences []string
	if p.secretDiffers {
		differences = append(differences, "it uses a secret that this node does not know, so the two may fail to reconnect; give both the same secret")
	}
	if m := a.mismatches[p.Addr]; p.settings != nil && m.reported != "" {
		differences = append(differences, "it has "+m.reported+"; configure all nodes alike")
	}
	if differences != nil {
		s.Differs, s.Differences = true, strings.Join(differences, "; ")
		s.Trouble = strings.TrimPrefix(s.Trouble+"; "+s.Differences, "; ")
	}
}

// mark authenticates a value between two nodes. The handshake signs a different input, so a
// mark is useless there.
func mark(secret, purpose, from, to, value string) string {
	mac := hmac.New(sha256.New, []byte(secret))
	_, _ = mac.Write([]byte(purpose + "\n" + from + "\n" + to + "\n" + value))
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

// sign returns this node's mark of a value for a peer.
func (a *Agreement) sign(purpose, to, value string) string {
	if len(a.config.Secrets) == 0 {
		return ""
	}
	return mark(a.config.Secrets[0], purpose, a.config.Advertise, to, value)
}

// verify reports whether a peer made the mark from this value and one of this node's secrets.
func (a *Agreement) verify(got, purpose, from, value string) bool {
	return slices.ContainsFunc(a.config.Secrets, func(secret string) bool {
		return hmac.Equal([]byte(got), []byte(mark(secret, purpose, from, a.config.Advertise, value)))
	})
}

// compareSecrets warns about a changed secret while the link still works.
func (a *Agreement) compareSecrets(p *PeerAgreement, got string) {
	differs := !a.verify(got, "heartbeat", p.Addr, "")
	if differs == p.secretDiffers {
		return
	}
	if p.secretDiffers = differs; differs {
		a.env.Log().Warn("a peer uses an unknown secret: the nodes may fail to reconnect; correct secret before the next restart",
			zap.String("event", "secrets-differ"), zap.String("peer", p.Addr))
	} else {
		a.env.Log().Info("a peer uses a known secret again", zap.String("event", "secrets-agree"), zap.String("peer", p.Addr))
	}
}
