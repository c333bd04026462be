package requestkey

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
)

// digestBytes is how much of a value's SHA-256 a key contains.
const digestBytes = 16

// ErrRepeated is the error of a request that has a header or a query parameter of the key more than once.
var ErrRepeated = errors.New("the request repeats it")

// Key returns the key of a request. If the key would be too long for the protocol, or if shorten is
// set, its values are hashed. An error is a [caddyhttp.HandlerError].
func (t *Template) Key(r *http.Request, repl *caddy.Replacer, shorten bool) (string, error) {
	if !t.Varies() {
		return t.prefix, nil
	}
	values := make([]string, len(t.fields))
	for i, f := range t.fields {
		value, known := repl.Get(f.name)
		if !known {
			return "", caddyhttp.Error(http.StatusInternalServerError,
				fmt.Errorf("the lock's key needs {%s}, which no earlier handler has set", f.name))
		}
		if f.isRepeatedIn(r) {
			return "", caddyhttp.Error(http.StatusBadRequest, fmt.Errorf("the lock's key needs one %s, but %w", f, ErrRepeated))
		}
		values[i] = caddy.ToString(value)
		if f.isHost {
			values[i] = canonicalHost(values[i])
		}
		if isMissing(r, f.name, value, values[i]) {
			return "", caddyhttp.Error(http.StatusBadRequest,
				fmt.Errorf("the lock's key needs {%s}, which is empty in this request", f.name))
		}
	}
	key := t.join(values, appendValue)
	fits := len(key) <= maxKey && !shorten
	if fits || !t.HasReadableValue() {
		return key, nil
	}
	return t.join(values, appendShortened), nil
}

// isRepeatedIn reports whether the request has the field's header or query parameter more than once. Caddy would
// join the values into a fresh key, while the back end reads only one of them.
func (f field) isRepeatedIn(r *http.Request) bool {
	switch {
	case f.header == "X-Forwarded-For", f.header == "Forwarded":
		return false // Each proxy on the way may add a line.
	case f.header != "":
		return len(r.Header[f.header]) > 1
	case f.parameter != "":
		return countParameter(r.URL.RawQuery, f.parameter) > 1
	}
	return false
}

// countParameter counts the values of a parameter. Unlike [url.ParseQuery], it includes malformed ones, which a
// back end may accept.
func countParameter(query, parameter string) (count int) {
	for pair := range strings.SplitSeq(query, "&") {
		escaped, _, _ := strings.Cut(pair, "=")
		if name, _ := url.QueryUnescape(escaped); name == parameter {
			count++
		}
	}
	return count
}

// canonicalHost returns one spelling for all that reach a host: in lower case, and without a last dot. The host
// may have a port.
func canonicalHost(host string) string {
	return strings.ToLower(strings.Replace(strings.TrimSuffix(host, "."), ".:", ":", 1))
}

// isMissing reports whether the request has no value for a placeholder. Caddy gives some missing
// values a text, such as the fingerprint of no certificate, which would be one key for everybody.
func isMissing(r *http.Request, name string, value any, text string) bool {
	if _, failed := value.(error); failed || text == "" {
		return true
	}
	return strings.HasPrefix(name, "http.request.tls.client.") && (r.TLS == nil || len(r.TLS.PeerCertificates) == 0 || text == "[]")
}

func (t *Template) join(values []string, appendField func(key []byte, value string, f field) []byte) string {
	key := append(make([]byte, 0, 128), t.prefix...)
	for i, f := range t.fields {
		key = append(appendField(key, values[i], f), f.after...)
	}
	return string(key)
}

func appendValue(key []byte, value string, f field) []byte {
	if f.hashed {
		return appendDigest(key, value)
	}
	return appendEscaped(key, value, f)
}

// appendEscaped percent-escapes the separator, and all else but letters, digits and the punctuation
// of IDs and addresses.
func appendEscaped(key []byte, value string, f field) []byte {
	for value != "" {
		r, size := utf8.DecodeRuneInString(value)
		if isAlphanumeric(r) || r != rune(f.separator) && strings.ContainsRune("-_.@+:=", r) {
			key = append(key, value[:size]...)
		} else {
			for i := range size {
				key = fmt.Appendf(key, "%%%02X", value[i])
			}
		}
		value = value[size:]
	}
	return key
}

func isAlphanumeric(r rune) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }

func appendDigest(key []byte, value string) []byte {
	digest := sha256.Sum256([]byte(value))
	return hex.AppendEncode(key, digest[:digestBytes])
}

// appendShortened marks the digest with %%, so that it differs from every escaped value.
func appendShortened(key []byte, value string, _ field) []byte {
	return appendDigest(append(key, "%%"...), value)
}
