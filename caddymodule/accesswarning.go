package caddymodule

import (
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/access"
)

// maxLoggedRules limits the rules that one warning lists.
const maxLoggedRules = 10

// warnOfIneffectiveRules logs rules and credentials that have no effect. It also runs during caddy
// validate.
func warnOfIneffectiveRules(rules *access.Rules, now time.Time, log *zap.Logger) {
	if rules == nil {
		return
	}
	shadowed := rules.ShadowedGrants()
	var lines []string
	for _, d := range shadowed[:min(len(shadowed), maxLoggedRules)] {
		lines = append(lines, ruleText(&d))
	}
	if len(lines) > 0 {
		log.Warn("some allow rules have no effect: deny rules cover all their keys, and deny always wins",
			zap.String("event", "access-rules-denied"), zap.Int("count", len(shadowed)), zap.Strings("rules", lines))
	}
	loose := rules.LooseRules()
	for _, l := range loose[:min(len(loose), maxLoggedRules)] {
		log.Warn("an access rule restricts less than it seems to",
			zap.String("event", "access-rule-loose"), zap.String("rule", l.Rule), zap.String("advice", l.Advice))
	}
	for _, shared := range rules.SharedCredentials() {
		credential := "certificate"
		if shared.Token {
			credential = "token_sha256"
		}
		log.Warn("two clients in the access rules share a credential, so only the first can authenticate with it; give each its own",
			zap.String("event", "access-credential-twice"), zap.String("identity", shared.First), zap.String("other", shared.Second), zap.String("credential", credential))
	}
	for _, expiry := range rules.TokenExpiries(time.Time{}, now) {
		log.Warn("a configured access token has expired; set a later date after until, or remove it",
			zap.String("event", "access-token-over"), zap.String("identity", expiry.Identity), zap.String("until", expiry.End.Format(time.RFC3339)))
	}
}

// warnOfUnusedBlocks logs the blocks that apply to no one. They may be mistakes, but they are also what
// remains when access is taken away, and an error would keep the old rules in force. a may be nil.
func (a *Access) warnOfUnusedBlocks(log *zap.Logger) {
	if a == nil {
		return
	}
	unused := a.unusedBlocks()
	for _, detail := range unused[:min(len(unused), maxLoggedRules)] {
		log.Warn("a part of the access rules applies to no one", zap.String("event", "access-for-no-one"), zap.String("detail", detail))
	}
}

func (a *Access) unusedBlocks() (details []string) {
	allowsNothing := a.Allow.isEmpty()
	for _, c := range a.Clients {
		allowsNothing = allowsNothing && c.Allow.isEmpty()
		if !c.hasCredential() {
			details = append(details, fmt.Sprintf("client '%s' has no certificate or token_sha256", c.Name))
		}
	}
	if allowsNothing {
		details = append(details, "no rule allows anything, so every client is denied")
	}

	// An operator with neither credentials nor rights is the way to write that there is none.
	for _, o := range a.Operators {
		hasCredential := len(o.Users)+len(o.Certificates) > 0
		hasRights := len(o.Allow.Look)+len(o.Allow.ForceRelease) > 0 || o.Allow.Handoff
		switch {
		case hasRights && !hasCredential:
			details = append(details, fmt.Sprintf("operator '%s' has no user or certificate", o.Name))
		case hasCredential && !hasRights:
			details = append(details, fmt.Sprintf("operator '%s' has no rights", o.Name))
		}
	}

	for _, q := range a.Quotas {
		for _, pattern := range q.Clients {
			if a.coversNoOne(pattern) {
				details = append(details, fmt.Sprintf("quota '%s' matches no client; %s", pattern, a.suggestNames()))
			}
		}
	}
	return details
}

func ruleText(d *access.Decision) string {
	text := "allow " + d.Rule.Text()
	if d.Owner != "" {
		text += fmt.Sprintf(" (client %s)", d.Owner)
	}
	return text
}
