package caddymodule

import (
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/lockcore/wire/input"
	"github.com/caddylock/caddylock/replication/access"
)

// tokens returns the hashes of the client's access tokens, and when those end that do.
func (c *AccessClient) tokens(repl *caddy.Replacer) (hashes []access.TokenHash, ends map[access.TokenHash]time.Time, err error) {
	ends = make(map[access.TokenHash]time.Time)
	for _, text := range c.TokenSHA256 {
		hash, end, err := tokenHash(repl, text)
		if err != nil {
			return nil, nil, err
		}
		if earlier, limited := ends[hash]; limited && !earlier.Equal(end) {
			return nil, nil, errors.New("has the same token_sha256 with two dates; write it once")
		}
		hashes, ends[hash] = append(hashes, hash), end
	}
	for hash, end := range ends {
		if end.IsZero() {
			delete(ends, hash)
		}
	}
	return hashes, ends, nil
}

// tokenHash reads a hash, and when its token ends; zero if it does not. An operator who has
// written the token itself must not find it in the log.
func tokenHash(repl *caddy.Replacer, text string) (hash access.TokenHash, end time.Time, err error) {
	// The date is cut off first: the placeholder before it may stand for several lines.
	text, date := cutUntil(text)
	if text, err = expand(repl, "token_sha256", text); err != nil {
		return hash, end, err
	}
	text, another := cutUntil(input.Value("token_sha256", strings.TrimRight(text, ",; \t\r\n")))
	if date != "" && another != "" {
		return hash, end, errors.New("has a token_sha256 with two dates, one of them in a placeholder; write one")
	}
	digits, is := hashDigits(text)
	if !is {
		return hash, end, errors.New("has a token_sha256 that is not a SHA-256 hash; write 64 hexadecimal digits, as 'caddy lock access-token' prints them beside a token")
	}
	if _, err = hex.Decode(hash[:], []byte(digits)); err != nil || date+another == "" {
		return hash, end, err
	}
	if date, err = expand(repl, "token_sha256", date+another); err != nil {
		return hash, end, err
	}
	if end, err = input.End(date); err != nil {
		err = fmt.Errorf("has an invalid date after until: %w", err)
	}
	return hash, end, err
}

var untilForm = regexp.MustCompile(`(?is)^(.*\S)\s+until(?:\s+(.*))?$`)

// cutUntil takes from a text what stands behind the word until; a space if that is nothing.
func cutUntil(text string) (before, date string) {
	found := untilForm.FindStringSubmatch(text)
	if found == nil {
		return text, ""
	}
	return found[1], found[2] + " "
}
