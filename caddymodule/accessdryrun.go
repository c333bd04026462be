package caddymodule

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/replication/access"
)

// RulesIn returns the access rules in Caddy's JSON for a configuration that is not loaded;
// nil if it has none. Access tokens and the logins of operators are not looked at: placeholders
// for them often have a value only where caddy runs as a service.
func RulesIn(config []byte) (*access.Rules, error) {
	var written struct {
		Apps struct {
			Lock App `json:"lock"`
		} `json:"apps"`
	}
	if err := json.Unmarshal(config, &written); err != nil {
		return nil, fmt.Errorf("parsing it as JSON: %w; pass --adapter if it has another format", err)
	}
	rules := written.Apps.Lock.Access
	if rules == nil {
		return nil, nil
	}
	rules.Clients = slices.Clone(rules.Clients)
	for i := range rules.Clients {
		if c := &rules.Clients[i]; len(c.TokenSHA256) > 0 {
			c.TokenSHA256 = []string{fmt.Sprintf("%064x", i)}
		}
	}
	rules.Operators = slices.Clone(rules.Operators)
	for i := range rules.Operators {
		if o := &rules.Operators[i]; len(o.Users) > 0 {
			o.Users = []string{o.Name}
		}
	}
	return rules.rules(caddy.NewReplacer())
}
