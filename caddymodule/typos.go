package caddymodule

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/caddyserver/caddy/v2"
	"go.uber.org/zap"

	"github.com/caddylock/caddylock/caddymodule/internal/option"
	"github.com/caddylock/caddylock/internal/clientcert"
	"github.com/caddylock/caddylock/internal/typo"
	"github.com/caddylock/caddylock/lockcore/wire/input"
	"github.com/caddylock/caddylock/replication/access"
)

// This file finds values that load, but are probably not what their author meant. It looks at the
// parsed configuration with its placeholders expanded, so every config adapter gets the same
// warnings. It skips invalid values, which are rejected elsewhere.

// warnOfTypos logs the likely mistakes in the app's options. It also runs during caddy validate.
func (a *App) warnOfTypos(repl *caddy.Replacer, log *zap.Logger) {
	for _, key := range a.Access.unusualKeys(repl) {
		log.Warn("a key in the access rules looks like a mistake and is matched literally",
			zap.String("event", "access-key-unusual"), zap.String("key", key), zap.String("advice", typo.InRule(key)))
	}
	found := slices.Concat(a.oddities, a.Access.unusualCredentials(repl))
	for i, text := range a.Secret {
		if secrets, err := parseSecrets(repl, []string{text}); err == nil {
			found = appendOddity(found, fmt.Sprintf("secret number %d", i+1), typo.InSecret(secrets[0]))
		}
	}
	for _, m := range a.Monitor {
		if key, err := expandKey(repl, m.Key); err == nil {
			found = appendOddity(found, fmt.Sprintf("monitor %q", key), cmp.Or(adviceForMonitor(key, m.Interval), typo.InKey(key)))
		}
	}
	if 0 < a.MaxHistory && a.MaxHistory < smallHistory {
		found = appendOddity(found, "max_history", fmt.Sprintf("it counts bytes, and %d leaves room for few records or none; write 16777216 for 16 MiB", a.MaxHistory))
	}
	option.Warn(log, found...)
}

// smallHistory is the max_history below which its author probably meant records or megabytes.
const smallHistory = 64 << 10

// adviceForMonitor finds an interval in the place of the key.
func adviceForMonitor(key string, interval caddy.Duration) string {
	if d, err := input.Duration(key); err != nil || d <= 0 || interval != 0 {
		return ""
	}
	return "it looks like an interval, but is used as the key; write the key first, as in 'monitor nightly-sync " + key + "'"
}

// WarningsIn describes the keys and names that look like mistakes in the access rules of a Caddy
// JSON configuration. [RulesIn] reports the errors.
func WarningsIn(config []byte) (warnings []string) {
	rules, _ := accessIn(config)
	repl := caddy.NewReplacer()
	for _, key := range rules.unusualKeys(repl) {
		warnings = append(warnings, fmt.Sprintf("the key %q in the access rules is used as it is: %s", key, typo.InRule(key)))
	}
	for _, d := range rules.unusualCredentials(repl) {
		warnings = append(warnings, d.Path+": "+d.Advice)
	}
	return warnings
}

func appendOddity(found []option.Oddity, path, advice string) []option.Oddity {
	if advice == "" {
		return found
	}
	return append(found, option.Oddity{Path: path, Advice: advice})
}

// unusualKeys returns the keys of rules for which [typo.InRule] has advice, each once.
func (a *Access) unusualKeys(repl *caddy.Replacer) (keys []string) {
	if a == nil {
		return nil
	}
	add := func(grants []access.Grant, _ error) {
		for _, g := range grants {
			if g.Prefix {
				g.Key += "*"
			}
			if typo.InRule(g.Key) != "" {
				keys = append(keys, g.Key)
			}
		}
	}
	limits := slices.Clone(a.Limits)
	add(a.Allow.grants(repl))
	add(a.Deny.grants(repl))
	for _, c := range a.Clients {
		add(c.Allow.grants(repl))
		add(c.Deny.grants(repl))
		limits = append(limits, c.Limits...)
	}
	for _, l := range limits {
		add(l.keys(repl))
	}
	for _, o := range a.Operators {
		add(operatorGrants(repl, o.Allow.Look, o.Allow.ForceRelease))
		add(operatorGrants(repl, o.Deny.Look, o.Deny.ForceRelease))
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// unusualCredentials checks the names, logins, certificates and hashes of clients and operators.
func (a *Access) unusualCredentials(repl *caddy.Replacer) (found []option.Oddity) {
	if a == nil {
		return nil
	}
	for _, c := range a.Clients {
		owner := fmt.Sprintf("client '%s'", c.Name)
		found = appendOddity(found, owner, typo.InName(c.Name))
		found = append(found, unusualCertificates(owner, c.Certificates)...)
		for _, text := range c.TokenSHA256 {
			text, _ = expand(repl, "token_sha256", text)
			found = appendOddity(found, owner+" token_sha256", adviceForHash(text))
		}
	}
	for _, o := range a.Operators {
		owner := fmt.Sprintf("operator '%s'", o.Name)
		found = appendOddity(found, owner, typo.InName(o.Name))
		found = append(found, unusualCertificates(owner, o.Certificates)...)
		logins, _ := a.logins(repl, &o)
		for _, login := range logins {
			found = appendOddity(found, fmt.Sprintf("%s user '%s'", owner, login), typo.InName(login))
		}
	}
	return found
}

func unusualCertificates(owner string, list []CertificateField) (found []option.Oddity) {
	for i := range list {
		for f := &list[i]; f != nil; f = f.And {
			check := typo.InField
			switch {
			case clientcert.IsNumber(f.Field):
				check = adviceForHash
			case strings.HasPrefix(f.Field, "san."):
				check = typo.InName
			}
			found = appendOddity(found, fmt.Sprintf("%s certificate %s '%s'", owner, f.Field, f.Value), check(f.Value))
		}
	}
	return found
}

// hashPattern matches a SHA-256, with or without colons, or a comment that may contain one.
var hashPattern = regexp.MustCompile(`#.*|(?:[[:xdigit:]]{2}:?){32}`)

// adviceForHash finds a second hash, which passes for the file name in the output of sha256sum.
func adviceForHash(text string) string {
	hashes := slices.DeleteFunc(hashPattern.FindAllString(text, -1), func(found string) bool { return found[0] == '#' })
	if len(hashes) > 1 {
		return "it has several hashes, and only the first counts; write each as a value of its own"
	}
	return ""
}
