package engine

import (
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/durations"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/config"
)

const (
	// SettingsTolerance is how long settings may differ without a warning. A rolling reload fits in.
	SettingsTolerance = 10 * time.Second
	// RevocationTolerance applies to the content of crl_file, which each machine fetches by itself.
	RevocationTolerance = time.Hour

	// accessSetting is sent as a mark. A plain digest would let an eavesdropper guess the rules.
	accessSetting     = "access"
	revocationSetting = "content of crl_file"
)

type setting struct{ name, value string }

// ownSettings returns the options that nodes compare. It computes them again only after a change.
func (a *Agreement) ownSettings() []setting {
	o := a.env.Options()
	if a.settingsOf == o {
		return a.settings
	}

	a.settings, a.settingsOf = nil, o
	for _, row := range config.Table {
		if !row.Local {
			a.settings = append(a.settings, setting{row.Name, row.Value.Text(o)})
		}
	}
	a.settings = append(a.settings, setting{revocationSetting, o.Revoked.Digest()})
	return a.settings
}

// settingsVersion changes with every reload, expired access token and new revocation list.
type settingsVersion struct {
	config  int
	options *config.Options
}

// UnsentSettings returns this node's settings, or nil if the peer has them.
func (a *Agreement) UnsentSettings(p *PeerAgreement) map[string]string {
	version := settingsVersion{a.configVersion, a.env.Options()}
	if p.sentSettings == version {
		return nil
	}
	p.sentSettings = version
	settings := make(map[string]string)
	for _, s := range a.ownSettings() {
		settings[s.name] = s.value
	}
	settings[accessSetting] = a.sign(accessSetting, p.Addr, settings[accessSetting])
	return settings
}

// mismatch tracks how a peer's settings differ. It outlives the link, because a peer is usually
// corrected by a restart.
type mismatch struct {
	// since has the first sighting of each current difference.
	since map[string]lockcore.Instant
	// reported describes the lasting differences.
	reported string
}

// compareSettings logs whenever the lasting differences to a peer change. received may be nil.
func (a *Agreement) compareSettings(p *PeerAgreement, received map[string]string) {
	if received != nil {
		p.settings = received
	}
	if p.settings == nil {
		return // A stopping node sends only its last heartbeat on a new link.
	}
	m := a.mismatches[p.Addr]
	if m == nil {
		m = &mismatch{since: make(map[string]lockcore.Instant)}
		a.mismatches[p.Addr] = m
	}
	differences := a.lastingDifferences(p, m)
	if differences == m.reported {
		return
	}
	if m.reported = differences; differences == "" {
		a.env.Log().Info("a peer has the same settings again", zap.String("event", "settings-agree"), zap.String("peer", p.Addr))
		return
	}
	a.env.Log().Warn("a peer has different settings, which apply when it becomes active: configure all nodes alike",
		zap.String("event", "settings-differ"), zap.String("peer", p.Addr), zap.String("differences", differences))
}

func (a *Agreement) lastingDifferences(p *PeerAgreement, m *mismatch) string {
	var lasting []string
	now := a.env.Now()
	for _, own := range a.ownSettings() {
		tolerance := SettingsTolerance
		if own.name == revocationSetting {
			tolerance = RevocationTolerance
		}
		since, seen := m.since[own.name]
		switch difference := a.difference(p, own); {
		case difference == "":
			delete(m.since, own.name)
		case !seen:
			m.since[own.name] = now
		case now.Since(since) >= tolerance:
			lasting = append(lasting, difference)
		}
	}
	return strings.Join(lasting, ", ")
}

// rulesDiffer reports whether the peer is known to have other access rules. It has no tolerance, because
// a failback is due before the warning.
func (a *Agreement) rulesDiffer(p *PeerAgreement) bool {
	return a.difference(p, setting{accessSetting, a.env.Options().Access.Digest()}) != ""
}

// asTyped formats the value of a setting for a message. Nodes exchange durations in Go's own form.
func asTyped(value string) string {
	if d, err := time.ParseDuration(value); err == nil && d != 0 {
		return durations.Text(d)
	}
	return value
}

// difference describes the peer's value of a setting. It returns "" if that is equal or unknown.
func (a *Agreement) difference(p *PeerAgreement, own setting) string {
	theirs, noRules := p.settings[own.name], (*access.Rules)(nil).Digest
	switch {
	case theirs == own.value, theirs == "", own.value == "":
		return ""
	case own.name != accessSetting:
		return fmt.Sprintf("a different %s (%.200s there, %s here)", own.name, asTyped(theirs), asTyped(own.value))
	case p.secretDiffers, a.verify(theirs, accessSetting, p.Addr, own.value):
		return "" // Marks made with an unknown secret cannot be compared.
	case a.verify(theirs, accessSetting, p.Addr, noRules()):
		return "no access rules (it would allow everything)"
	case own.value == noRules():
		return "access rules (this node has none)"
	}
	return "different access rules"
}
