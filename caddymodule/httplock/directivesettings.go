package httplock

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/caddymodule"
	"github.com/caddylock/caddylock/caddymodule/internal/option"
	"github.com/caddylock/caddylock/caddymodule/internal/requestkey"
	"github.com/caddylock/caddylock/caddymodule/internal/requestlock"
	"github.com/caddylock/caddylock/caddymodule/internal/routing"
	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// Defaults of the directive.
const (
	defaultRequestWait = 30 * time.Second
	defaultLinger      = 10 * time.Minute
	defaultMaxRequests = 20_000
	defaultMaxBuffered = 256 << 20
	minDefaultMaxBody  = 10 << 20
)

// parseWait returns 0 for a try.
func parseWait(w option.DurationOrWord) (time.Duration, error) {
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

// parseLinger returns 0 for off.
func (d *Directive) parseLinger() (time.Duration, error) {
	switch word := input.Word(string(d.Linger)); {
	case word == "" && d.HoldUntilAnswered:
		return math.MaxInt64, nil
	case word == "":
		return defaultLinger, nil
	case word == "off":
		return 0, nil
	}

	linger, err := input.Duration(string(d.Linger))
	if err == nil && linger <= 0 {
		err = errors.New("write a duration above 0, or off to cancel a request when its caller leaves")
	}
	return linger, err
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
		MaxBuffered:       cmp.Or(d.MaxBuffered, max(defaultMaxBuffered, d.MaxBody)),
		HoldUntilAnswered: d.HoldUntilAnswered,
		Pass:              input.Word(d.Unavailable) == "pass" || d.FallbackLimit > 0,
		FallbackLimit:     d.FallbackLimit,
		PerUpstream:       d.PerUpstream,
		Place:             routing.PlaceOf(ctx, d),
		LimiterOf:         limiterOf,
	}
	// A body beyond its caller's share would keep all other bodies from that address out, however small.
	defaultMaxBody := max(requestlock.Share(s.MaxBuffered), minDefaultMaxBody)
	s.MaxBody = cmp.Or(d.MaxBody, min(defaultMaxBody, s.MaxBuffered))
	if d.Shared {
		s.Limit = client.Unlimited
	}
	s.Key, err = requestkey.Parse(d.Key, requestkey.Hashing{All: d.Hash, Off: d.HashOff, Only: d.HashOnly})
	if err != nil {
		return s, fmt.Errorf("the key %w", err)
	}
	s.Note, err = requestkey.ParseNote(d.Note)
	if err != nil {
		return s, fmt.Errorf("the note %w", err)
	}
	if s.Wait, err = parseWait(d.Wait); err != nil {
		return s, fmt.Errorf("wait is '%s': %w", d.Wait, err)
	}
	s.Linger, err = d.parseLinger()
	if err != nil {
		return s, fmt.Errorf("linger is '%s': %w", d.Linger, err)
	}
	if err := d.checkCombinations(&s); err != nil {
		return s, err
	}

	s.Servers, err = d.servers()
	s.Servers.Impatient = s.Pass
	if err != nil || len(d.Servers) > 0 {
		return s, err
	}
	if s.Node, err = caddymodule.NewFrontEnd(ctx); err != nil {
		return s, err
	}
	return s, d.fitNode(&s)
}

func (d *Directive) checkNumbers() error {
	for name, n := range map[string]int{"limit": d.Limit, "max_queue": d.MaxQueue, "fallback_limit": d.FallbackLimit} {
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
	case s.Place.FollowsProxy(d.Key):
		return errors.New("a reverse_proxy answers every request first, so nothing would be limited; write lock above the reverse_proxy")
	case d.PerUpstream && !s.Place.LeadsToPolicy("lock"):
		return errors.New("per_upstream limits nothing on its own; add 'lb_policy lock' to a reverse_proxy that follows in the same block")
	case d.HoldUntilAnswered && s.Linger == 0:
		return errors.New("'linger off' cancels a request that hold_until_answered would keep; remove one of them")
	case d.FallbackLimit > 0 && input.Word(d.Unavailable) == "refuse":
		return errors.New("fallback_limit lets requests pass while no server answers; remove it, or 'unavailable refuse'")
	case d.Hash && d.HashOff, len(d.HashOnly) > 0 && (d.Hash || d.HashOff):
		return errors.New("hash, hash_only and hash_off contradict each other; write only one of them")
	case d.MaxBody > s.MaxBuffered:
		return errors.New("max_body exceeds max_buffered, the limit for all bodies together; raise max_buffered")
	case d.TLS != nil && len(d.Servers) == 0:
		return errors.New("tls applies to servers, and there are none; add servers, or remove tls")
	case d.TLS != nil && d.TLSOff:
		return errors.New("tls and tls_off contradict each other; remove one of them")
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
		Addrs: strings.Join(d.Servers, " "), UseTLS: d.TLS != nil, TLSOff: d.TLSOff,
		AccessToken: d.AccessToken, AccessTokenFile: d.AccessTokenFile,
	}
	if s.UseTLS {
		s.TLSFiles = client.TLSFiles(*d.TLS)
	}
	if s.TLSFiles.CA != "" && caddy.NewReplacer().ReplaceKnown(s.TLSFiles.CAData, "") == "" {
		s.TLSFiles.CAData = "" // A client.env of 0.6 or earlier names only the file.
	}
	for name, value := range map[string]*string{
		"servers": &s.Addrs, "access_token": &s.AccessToken, "access_token_file": &s.AccessTokenFile,
		"ca": &s.TLSFiles.CA, "ca_data": &s.TLSFiles.CAData,
		"cert": &s.TLSFiles.Cert, "key": &s.TLSFiles.Key, "server_name": &s.TLSFiles.ServerName,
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

func cleanAccessToken(text string) string { return input.Token("LOCK_ACCESS_TOKEN", text) }
