package lockapi

import (
	"net/url"
	"path"
	"strings"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// maxPathBytes has room for a prefix and the longest key with every byte escaped.
const maxPathBytes = 4 * wire.MaxKey

// keyInPath returns the key that a request names in its path, or "". sent is the caller's URL, and
// routed is that URL after the server's rewrites.
//
// Stripping a prefix also cleans the path, which would turn the keys a//b and x/../a/b into a/b. So
// such a key is taken from sent, after the prefix that explains routed.
func keyInPath(sent, routed *url.URL) (string, error) {
	if sent.Path == routed.Path || isClean(sent.Path) {
		return strings.TrimPrefix(routed.Path, "/"), nil
	}
	escaped := sent.EscapedPath()
	if len(escaped) > maxPathBytes {
		return "", invalid(wire.CodeBadKey, "the path has %d bytes; use a key of at most %d", len(escaped), wire.MaxKey)
	}
	var keys []string
	cleaned, want := path.Clean(escaped)+"/", path.Clean("/"+routed.Path)
	for i := 1; i < min(len(escaped), len(cleaned)) && escaped[i] == cleaned[i]; i++ {
		if escaped[i] == '/' && path.Clean(unescape(cleaned[i:])) == want {
			keys = append(keys, unescape(escaped[i+1:]))
		}
	}
	if len(keys) != 1 {
		return "", invalid(wire.CodeBadKey, "the key is unclear, because the path has //, . or .. in it; pass the key as ?key=")
	}
	return keys[0], nil
}

// isClean reports whether a path has no empty segment, . or .., apart from a final slash.
func isClean(p string) bool {
	return p == "/" || p != "//" && path.Clean(p) == strings.TrimSuffix(p, "/")
}

// unescape decodes whole segments of a valid path, which cannot fail.
func unescape(segments string) string {
	text, _ := url.PathUnescape(segments)
	return text
}
