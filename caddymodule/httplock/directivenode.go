package httplock

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/caddylock/caddylock/caddymodule/internal/requestkey"
	"github.com/caddylock/caddylock/caddymodule/internal/requestlock"
	"github.com/caddylock/caddylock/internal/durations"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
)

// fitNode fits the defaults to the node of this process, and rejects what the node would refuse for
// every request.
func (d *Directive) fitNode(s *requestlock.Settings) error {
	node := s.Node.Options()
	keys := s.Key
	if d.PerUpstream {
		keys = keys.Below()
	}
	size := len(s.Key.Sample())
	if size > node.MaxKeyBytes {
		return fmt.Errorf("the key needs %d bytes, but max_key_bytes is %d; shorten the key, or raise the limit", size, node.MaxKeyBytes)
	}
	identity := ""
	if node.Access != nil {
		c, err := identify(node.Access, s.Servers)
		if err == nil {
			identity, err = c.Name, d.checkRules(c, keys)
		}
		if err != nil {
			return err
		}
	}
	maxLease := lower(node.MaxLease, node.Access.QuotaOf(identity).MaxLease)
	if time.Duration(d.Lease) > maxLease {
		return fmt.Errorf("the lease of %s exceeds the max_lease of %s; shorten it", durations.Text(s.Lease), durations.Text(maxLease))
	}
	s.Lease = min(s.Lease, maxLease)
	s.Node.LimitsRequests(s.Lease)
	if d.MaxRequests == 0 {
		s.MaxRequests = min(s.MaxRequests, int64(d.room(node, identity, s.Key)))
	}
	return nil
}

// lower applies a quota, of which 0 means none.
func lower[T int | time.Duration](limit, quota T) T { return min(limit, cmp.Or(quota, limit)) }

// room returns how many requests leave half of the node's keys and waiters to others. Without an
// identity, the directive also shares its quota with all anonymous clients.
func (d *Directive) room(node *replication.Options, identity string, key *requestkey.Template) int {
	var shared access.Quota
	if identity == "" {
		shared = node.Access.QuotaOf("")
	}
	room := max(d.Limit, 1) + lower(node.MaxWaiters, shared.MaxWaiters)/2
	if key.Varies() {
		room = min(room, max(1, lower(node.MaxKeys, shared.MaxKeys)/4)) // With an old active node, a request can use two keys.
	}
	return room
}

// identify returns the client that the rules take the directive for.
func identify(rules *access.Rules, servers requestlock.Servers) (*access.Client, error) {
	token := servers.AccessToken
	if servers.AccessTokenFile != "" {
		text, err := os.ReadFile(servers.AccessTokenFile)
		if err != nil {
			return nil, fmt.Errorf("reading access_token_file: %w", err)
		}
		token = cleanAccessToken(string(text))
	}
	var credentials access.Credentials
	if token != "" {
		credentials.Token = new(sha256.Sum256([]byte(token)))
	}
	if c := rules.Identify(&credentials); c != nil {
		return c, nil
	}
	return nil, errors.New("no client in the access rules has the access token; add its token_sha256 to one")
}

// checkRules checks that c may acquire at least one of the template's keys.
func (d *Directive) checkRules(c *access.Client, template *requestkey.Template) error {
	for _, key := range c.NamedKeys() {
		if template.Covers(key) && d.checkKey(c, template, key) == nil {
			return nil
		}
	}
	return d.checkKey(c, template, template.Sample())
}

// checkKey checks the acquire that a request for key needs.
func (d *Directive) checkKey(c *access.Client, template *requestkey.Template, key string) error {
	limit := uint32(max(d.Limit, 1)) //nolint:gosec // checkNumbers has checked the range
	if d.Shared {
		limit = wire.Unlimited
	}

	pattern := template.Pattern(key)
	terms := c.Terms([]byte(key), limit)
	switch {
	case c.JudgeAcquire([]byte(key), limit) == access.Allowed:
		return nil
	case !c.May(access.Acquire|access.AcquireShared, []byte(key)):
		return fmt.Errorf("the access rules deny the key; add 'allow acquire %s' to them, "+
			"or add the access_token of a client that has this right", pattern)
	case !terms.Accepts(limit):
		rule := cmp.Or(terms.Own, terms.Shared)
		return fmt.Errorf("the access rule '%s' fixes the number of holders; write 'limit %d' in the directive, or change the rule",
			rule.Text(), rule.Holders)
	case terms.Right == access.AcquireShared:
		return fmt.Errorf("the access rules deny acquire_shared for %s, which more than one holder needs; remove that denial", pattern)
	case limit == 1:
		return fmt.Errorf("the access rules allow only acquire_shared, and limit 1 is exclusive; add 'allow acquire %s' to them", pattern)
	}
	return fmt.Errorf("the access rules allow only acquire_shared, which needs shared or a fixed limit; add 'limit %d %s' to them", limit, pattern)
}
