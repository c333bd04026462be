package httplock

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/caddymodule"
	"github.com/caddylock/caddylock/caddymodule/internal/option"
	"github.com/caddylock/caddylock/caddymodule/internal/requestkey"
	"github.com/caddylock/caddylock/caddymodule/internal/requestlock"
	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/lockcore/wire/input"
	"github.com/caddylock/caddylock/replication/access"
)

// Defaults of the directive.
const (
	defaultRequestWait = 30 * time.Second
	defaultMaxRequests = 20_000
	defaultMaxBody     = 10 << 20
	defaultMaxBuffered = 256 << 20
)

// directiveWait is a duration, or the word try.
type directiveWait string

// UnmarshalJSON also accepts a number of nanoseconds, like Caddy's other durations.
func (w *directiveWait) UnmarshalJSON(data []byte) error {
	if json.Unmarshal(data, (*string)(w)) == nil {
		return nil
	}
	var d time.Duration
	if json.Unmarshal(data, &d) != nil || d < time.Millisecond {
		return fmt.Errorf(`wait is %s; write a duration such as "30s", or "try"`, data)
	}
	*w = directiveWait(fmt.Sprintf("%dms", d.Milliseconds()))
	return nil
}

// duration returns 0 for a try.
func (w directiveWait) duration() (time.Duration, error) {
	switch input.Word(string(w)) {
	case "":
		return defaultRequestWait, nil
	case "try":
		return 0, nil
	}
	d, err := input.Duration(string(w))
	if err == nil && d <= 0 {
		err = errors.New("write a duration above 0, or try for no wait")
	}
	return d, err
}

// settings checks the options and applies their defaults.
func (d *Directive) settings(ctx caddy.Context) (s requestlock.Settings, err error) {
	if err := d.checkNumbers(); err != nil {
		return s, err
	}
	s = requestlock.Settings{
		Limit:             max(d.Limit, 1),
		Lease:             cmp.Or(time.Duration(d.Lease), client.DefaultLease),
		MaxQueue:          d.MaxQueue,
		MaxRequests:       int64(cmp.Or(d.MaxRequests, max(defaultMaxRequests, 2*d.Limit, d.Limit+d.MaxQueue+1))),
		MaxBody:           cmp.Or(d.MaxBody, defaultMaxBody),
		MaxBuffered:       cmp.Or(d.MaxBuffered, max(defaultMaxBuffered, d.MaxBody)),
		HoldUntilAnswered: d.HoldUntilAnswered,
		Pass:              d.Unavailable == "pass",
	}
	s.MaxBody = min(s.MaxBody, s.MaxBuffered)
	if d.Shared {
		s.Limit = client.Unlimited
	}
	if s.Key, err = requestkey.Parse(d.Key, d.Hash); err != nil {
		return s, fmt.Errorf("the key %w", err)
	}
	if s.Wait, err = d.Wait.duration(); err != nil {
		return s, fmt.Errorf("wait is '%s': %w", d.Wait, err)
	}
	if err := d.checkCombinations(&s); err != nil {
		return s, err
	}
	if s.Servers, err = d.servers(); err != nil || len(d.Servers) > 0 {
		return s, err
	}
	if s.Node, err = caddymodule.NewFrontEnd(ctx); err != nil {
		return s, err
	}
	return s, d.fitNode(&s)
}

func (d *Directive) checkNumbers() error {
	for name, n := range map[string]int{"limit": d.Limit, "max_queue": d.MaxQueue} {
		if n < 0 || n > client.MaxLimit {
			return fmt.Errorf("%s is %d; write a number from 1 to %d", name, n, client.MaxLimit)
		}
	}
	for name, n := range map[string]int64{
		"lease": int64(d.Lease), "max_requests": int64(d.MaxRequests), "max_body": d.MaxBody, "max_buffered": d.MaxBuffered,
	} {
		if n < 0 {
			return fmt.Errorf("%s is negative; write a value above 0", name)
		}
	}
	return nil
}

func (d *Directive) checkCombinations(s *requestlock.Settings) error {
	switch {
	case d.Shared && d.Limit != 0:
		return errors.New("shared means no limit; write either shared or limit")
	case s.Wait == 0 && d.MaxQueue != 0:
		return errors.New("with 'wait try' no request queues; remove max_queue, or wait for a duration")
	case d.Hash && !s.Key.Varies():
		return errors.New("hash applies to values from the request, and the key has none; remove hash")
	case d.MaxBody > s.MaxBuffered:
		return errors.New("max_body exceeds max_buffered, the limit for all bodies together; raise max_buffered")
	case d.TLS != nil && len(d.Servers) == 0:
		return errors.New("tls applies to servers, and there are none; add servers, or remove tls")
	case d.TLS != nil && (d.TLS.Cert == "") != (d.TLS.Key == ""):
		return errors.New("tls has only one of cert and key; write both")
	case d.AccessToken != "" && d.AccessTokenFile != "":
		return errors.New("there are two access tokens; write either access_token or access_token_file")
	}
	_, err := option.Choice("unavailable", d.Unavailable, unavailableWords)
	return err
}

// servers expands the options that say how to reach the servers.
func (d *Directive) servers() (s requestlock.Servers, err error) {
	s = requestlock.Servers{
		Addrs: strings.Join(d.Servers, " "), UseTLS: d.TLS != nil,
		AccessToken: d.AccessToken, AccessTokenFile: d.AccessTokenFile,
	}
	if s.UseTLS {
		s.TLSFiles = client.TLSFiles(*d.TLS)
	}
	for name, value := range map[string]*string{
		"servers": &s.Addrs, "access_token": &s.AccessToken, "access_token_file": &s.AccessTokenFile,
		"ca": &s.TLSFiles.CA, "cert": &s.TLSFiles.Cert, "key": &s.TLSFiles.Key, "server_name": &s.TLSFiles.ServerName,
	} {
		if *value, err = option.Expand(caddy.NewReplacer(), name, *value); err != nil {
			return s, err
		}
	}
	if s.AccessToken = cleanAccessToken(s.AccessToken); d.AccessToken != "" && !wire.IsAccessToken(s.AccessToken) {
		return s, errors.New("access_token is not an access token; write one that 'caddylock access-token' has printed")
	}
	if len(d.Servers) == 0 {
		return s, nil
	}
	addrs, err := input.Addresses(s.Addrs)
	if err != nil {
		return s, fmt.Errorf("servers: the address %w", err)
	}
	// Sort them, so that directives that list the same servers know that they share their keys.
	s.Addrs = strings.Join(slices.Compact(slices.Sorted(slices.Values(addrs))), " ")
	return s, nil
}

func cleanAccessToken(text string) string { return input.Value("LOCK_ACCESS_TOKEN", text) }

// fitNode fits the defaults to the node of this process, and rejects what the node would refuse for
// every request.
func (d *Directive) fitNode(s *requestlock.Settings) error {
	node := s.Node.Options()
	keys := []string{s.Key.Sample()}
	if d.MaxQueue > 0 {
		keys = append(keys, keys[0]+requestkey.QueueSuffix)
	}
	if n := len(keys[len(keys)-1]); n > node.MaxKeyBytes {
		return fmt.Errorf("the key needs %d bytes, but max_key_bytes is %d; shorten the key, or raise the limit", n, node.MaxKeyBytes)
	}
	quota, err := checkLocalRights(node.Access, s, keys)
	if err != nil {
		return err
	}
	maxLease := min(node.MaxLease, cmp.Or(quota.MaxLease, node.MaxLease))
	if time.Duration(d.Lease) > maxLease {
		return fmt.Errorf("the lease of %s exceeds the max_lease of %s; shorten it", s.Lease, maxLease)
	}
	s.Lease = min(s.Lease, maxLease)
	if d.MaxRequests == 0 {
		room := max(d.Limit, 1) + node.MaxWaiters/2
		if s.Key.Varies() {
			room = min(room, max(1, node.MaxKeys/4)) // A request can use two keys.
		}
		s.MaxRequests = min(s.MaxRequests, int64(room))
	}
	return nil
}

// checkLocalRights checks that the rules let the directive acquire keys, and returns its quota.
func checkLocalRights(rules *access.Rules, s *requestlock.Settings, keys []string) (quota access.Quota, err error) {
	if rules == nil {
		return quota, nil
	}
	token := s.Servers.AccessToken
	if path := s.Servers.AccessTokenFile; path != "" {
		text, err := os.ReadFile(path)
		if err != nil {
			return quota, fmt.Errorf("reading access_token_file: %w", err)
		}
		token = cleanAccessToken(string(text))
	}
	var credentials access.Credentials
	if token != "" {
		credentials.Token = new(sha256.Sum256([]byte(token)))
	}
	identity := rules.Identify(&credentials)
	if identity == nil {
		return quota, errors.New("no client in the access rules has the access token; add its token_sha256 to one")
	}
	for _, key := range keys {
		// The rules may allow only some of a template's keys.
		allowsSome := slices.ContainsFunc(identity.Grants, func(g access.Grant) bool {
			return s.Key.Covers(g.Key) && identity.May(access.Acquire, []byte(g.Key))
		})
		if !allowsSome && !identity.May(access.Acquire, []byte(key)) {
			return quota, fmt.Errorf("the access rules deny the key; add 'allow acquire %s' to them, "+
				"or add the access_token of a client that has this right", s.Key.Pattern(key))
		}
	}
	return rules.QuotaOf(identity.Name), nil
}
