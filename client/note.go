package client

import (
	"fmt"
	"strconv"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// WithNote tells others why the lock is held, or where to reach its holder. They find the text unchanged
// in [Holder], and so in a [HeldError]. Operators see it too, so it must not be a secret. Each key of
// the acquire gets the note, and an empty text means none.
//
// A note is at most 512 bytes of UTF-8 without NUL, CR or LF. With any other text, the acquire fails
// before it sends anything.
func WithNote(text string) LockOption {
	return func(o *lockOptions) error {
		if err := wire.CheckNote(text); err != nil {
			return fmt.Errorf("invalid note: %w", err)
		}
		o.note = nil
		if text != "" {
			o.note = &text
		}
		return nil
	}
}

// noteClause returns the end of a phrase that has named the holder, or "" if it has no note.
func (h Holder) noteClause() string {
	if h.Note == "" {
		return ""
	}
	return ", note: " + strconv.QuoteToGraphic(h.Note)
}
