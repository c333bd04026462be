package commands

import (
	"strings"

	"github.com/caddylock/caddylock/lockcore/wire"
)

func (f *acquireFlags) addNoteFlag() {
	f.set.StringVar(&f.note, "note", "", "`text` that tells others why you hold the lock; it is shortened to its first line and 512 bytes")
}

// fitNote shortens text to a note that the server accepts. A note is often a commit's message, whose form
// must not stop a deploy.
func fitNote(text string) string {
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
