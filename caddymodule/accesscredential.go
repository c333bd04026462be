package caddymodule

import (
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/internal/clientcert"
	"github.com/caddylock/caddylock/lockcore/wire/input"
	"github.com/caddylock/caddylock/replication/access"
)

// tokens returns the hashes of the client's access tokens, and the expiry of each token that has
// one.
func (c *AccessClient) tokens(repl *caddy.Replacer) (hashes []access.TokenHash, expiries map[access.TokenHash]time.Time, err error) {
	expiries = make(map[access.TokenHash]time.Time)
	for _, text := range c.TokenSHA256 {
		hash, expiry, err := parseTokenHash(repl, text)
		if err != nil {
			return nil, nil, err
		}
		if earlier, seen := expiries[hash]; seen && !earlier.Equal(expiry) {
			return nil, nil, errors.New("has the same token_sha256 with two dates; write it once")
		}
		hashes, expiries[hash] = append(hashes, hash), expiry
	}
	maps.DeleteFunc(expiries, func(_ access.TokenHash, expiry time.Time) bool { return expiry.IsZero() })
	return hashes, expiries, nil
}

// parseTokenHash parses a hash and its expiry, which is zero if there is none. Errors never quote
// the hash, because the operator may have pasted the token itself.
func parseTokenHash(repl *caddy.Replacer, text string) (hash access.TokenHash, expiry time.Time, err error) {
	// Cut the date off first, because the placeholder before it may expand to several lines.
	text, date := cutUntil(text)
	if text, err = expand(repl, "token_sha256", text); err != nil {
		return hash, expiry, err
	}
	text, expandedDate := cutUntil(input.Token("token_sha256", strings.TrimRight(text, ",; \t\r\n")))
	if date != "" && expandedDate != "" {
		return hash, expiry, errors.New("has a token_sha256 with two dates, one of them in a placeholder; write one")
	}
	digits, ok := clientcert.ParseSHA256(text)
	if !ok {
		return hash, expiry, errors.New("has a token_sha256 that is not a SHA-256 hash; write 64 hexadecimal digits, as 'caddylock access-token' prints them beside a token")
	}
	if _, err = hex.Decode(hash[:], []byte(digits)); err != nil || date+expandedDate == "" {
		return hash, expiry, err
	}
	if date, err = expand(repl, "token_sha256", date+expandedDate); err != nil {
		return hash, expiry, err
	}
	if expiry, err = input.End(date); err != nil {
		err = fmt.Errorf("has an invalid date after until: %w", err)
	}
	return hash, expiry, err
}

var untilPattern = regexp.MustCompile(`(?is)^(.*\S)\s+until(?:\s+(.*))?$`)

// cutUntil splits text around the word until. date is empty only if the word is missing.
func cutUntil(text string) (before, date string) {
	match := untilPattern.FindStringSubmatch(text)
	if match == nil {
		return text, ""
	}
	return match[1], match[2] + " "
}

// resolveCertificates splits list into fields that match alone and groups that must match together.
func resolveCertificates(list []CertificateField) (single []access.Field, combined [][]access.Field, err error) {
	for _, f := range list {
		fields, err := f.fields()
		if err != nil {
			return nil, nil, err
		}
		if len(fields) == 1 {
			single = append(single, fields[0])
		} else {
			combined = append(combined, fields)
		}
	}
	return single, combined, nil
}

// fields returns f and the fields chained to it by And.
func (f *CertificateField) fields() (all []access.Field, err error) {
	for ; f != nil; f = f.And {
		field, err := clientcert.ParseField(f.Field, f.Value)
		if err != nil {
			return nil, err
		}
		all = append(all, field)
	}
	return all, nil
}
