// Package notetext makes a lock's note of any text, for the command and the directive.
package notetext

import (
	"strings"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// Fit shortens text to a note that the server accepts. A note is often a commit's message or a part of a
// request, whose form must not stop the work.
func Fit(text string) string {
	const ellipsis = "…"
	text = strings.TrimSpace(strings.ToValidUTF8(text, "\uFFFD"))
	if end := strings.IndexAny(text, "\r\n\x00"); end >= 0 {
		text = strings.TrimSpace(text[:end])
	}
	if len(text) <= wire.MaxNote {
		return text
	}
	return strings.ToValidUTF8(text[:wire.MaxNote-len(ellipsis)], "") + ellipsis // The cut may split a character.
}
