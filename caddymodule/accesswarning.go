package caddymodule

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication/access"
)

// mostUseless is how many rules one line names.
const mostUseless = 10

// likeIdentity is what people write for the name of a client. In a key it is text like any
// other, as it always was.
var likeIdentity = regexp.MustCompile(`(?i)\{(identity|client|client_name|clientname|client\.name|name|user|username|access\.client|lock\.identity)\}`)

// warnOfAccess tells the operator, also one who only validates a configuration, of lines in
// the block access that do nothing, or another thing than they seem to.
func warnOfAccess(rules *access.Rules, now time.Time, log *zap.Logger) {
	if rules == nil {
		return
	}
	useless := rules.Useless()
	var lines []string
	for _, d := range useless {
		if len(lines) < mostUseless {
			lines = append(lines, ruleText(&d))
		}
	}
	if len(lines) > 0 {
		log.Warn("some allow rules have no effect: deny rules cover all their keys, and deny always wins",
			zap.String("event", "access-rules-denied"), zap.Int("count", len(useless)), zap.Strings("rules", lines))
	}
	for _, double := range rules.Doubles() {
		what := "certificate"
		if double.Token {
			what = "token_sha256"
		}
		log.Warn("two clients in the access rules share a credential, so only the first can authenticate with it; give each its own",
			zap.String("event", "access-credential-twice"), zap.String("identity", double.First), zap.String("other", double.Second), zap.String("credential", what))
	}
	for _, end := range rules.TokenEnds(time.Time{}, now) {
		log.Warn("a configured access token has expired; set a later date after until, or remove it",
			zap.String("event", "access-token-over"), zap.String("identity", end.Identity), zap.String("until", end.End.Format(time.RFC3339)))
	}
}

func ruleText(d *access.Decision) string {
	text := "allow " + d.Rule.Text()
	if d.Owner != "" {
		text += fmt.Sprintf(" (client %s)", d.Owner)
	}
	return text
}

// warnOfKeys tells the operator of keys that look as if something else was meant. They are taken
// letter by letter.
func (a *Access) warnOfKeys(log *zap.Logger) {
	if a == nil {
		return
	}
	rules := []*Allowed{&a.Allow, &a.Deny}
	for i := range a.Clients {
		rules = append(rules, &a.Clients[i].Allow, &a.Clients[i].Deny)
	}
	for _, rule := range rules {
		for _, key := range slices.Concat(rule.Acquire, rule.Release, rule.Query) {
			if advice := adviceForKey(key); advice != "" {
				log.Warn("a key in the access rules looks like a mistake and is matched literally",
					zap.String("event", "access-key-unusual"), zap.String("key", key), zap.String("advice", advice))
			}
		}
	}
}

func adviceForKey(key string) string {
	found := likeIdentity.FindString(key)
	switch {
	case found != "" && found != access.Identity:
		return "use {identity} for the client's name"
	case strings.HasPrefix(key, "!"):
		return "use a deny rule to forbid keys"
	}
	return ""
}
