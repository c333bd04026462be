package adminapi

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// The command's tables and the sentences of problems write values alike.

// DurationText formats a duration with at most two units.
func DurationText[D time.Duration | Seconds](duration D) string {
	const day = 24 * time.Hour
	switch d := time.Duration(duration); {
	case d < time.Second:
		return d.Round(time.Millisecond).String()
	case d < time.Minute:
		return d.Truncate(100 * time.Millisecond).String()
	case d < time.Hour:
		return twoUnits(d, time.Minute, "m", time.Second, "s")
	case d < day:
		return twoUnits(d, time.Hour, "h", time.Minute, "m")
	default:
		return twoUnits(d, day, "d", time.Hour, "h")
	}
}

func twoUnits(d, large time.Duration, largeName string, small time.Duration, smallName string) string {
	text := fmt.Sprintf("%d%s", d/large, largeName)
	if rest := d % large / small; rest > 0 {
		text += fmt.Sprintf("%02d%s", rest, smallName)
	}
	return text
}

// WaitText formats the rest of the wait, rounded up to a second.
func (d *Doubt) WaitText() string {
	return (time.Duration(d.Wait) + time.Second - 1).Truncate(time.Second).String()
}

// QuoteKey formats key as a single whitespace-free field. It quotes a key with special characters,
// and writes spaces as \x20.
func QuoteKey(key string) string {
	quoted := strconv.Quote(key)
	if quoted == `"`+key+`"` && !strings.Contains(key, " ") {
		return key
	}
	return strings.ReplaceAll(quoted, " ", `\x20`)
}

// ClientLabel joins a client's identity and its own name, as one field. The name is always in
// quotes, so that it cannot pass for an identity.
func ClientLabel(o *Owner) string {
	switch {
	case o.ClientName == "":
		return o.Identity
	case o.Identity == "":
		return `"` + o.ClientName + `"`
	}
	return o.Identity + `:"` + o.ClientName + `"`
}

// OwnerText formats a client's identity, its name or else its ID, and its address. It escapes nothing.
func OwnerText(o *Owner) string {
	names := ClientLabel(o)
	if o.ClientName == "" {
		names = strings.TrimSpace(names + " " + o.Client)
	}

	switch {
	case o.Address == "memory": // The client is an HTTP handler of the server.
		return strings.TrimSpace(names + " inside Caddy")
	case names == "":
		return o.Address
	}
	return names + " at " + o.Address
}

// NoteText formats a note for a terminal. It is always in quotes, so that it cannot pass for the words around it.
func NoteText(note string) string {
	quoted := []byte{'"'}
	for _, r := range note {
		text := strconv.QuoteToGraphic(string(r))
		if isPartOfWord(r) {
			text = `"` + string(r) + `"`
		}
		quoted = append(quoted, text[1:len(text)-1]...)
	}
	return string(append(quoted, '"'))
}

// isPartOfWord reports whether r is an invisible character that spelling needs: one of the two joiners of
// Persian, Indic scripts and emoji, or a tag in the emoji of a flag.
func isPartOfWord(r rune) bool {
	return r == '\u200c' || r == '\u200d' || (r >= '\U000e0020' && r <= '\U000e007f')
}

// NoteClause returns the end of a sentence that has named a client with this note, or "" without a note.
func NoteClause(note string) string {
	if note == "" {
		return ""
	}
	return "; note: " + NoteText(note)
}

// WaiterText describes a waiter in one line. It escapes nothing.
func WaiterText(w *Waiter) string {
	text := OwnerText(&w.Owner)
	if w.Wants != nil {
		text = fmt.Sprintf("waiter %s, %s, in place %d for %s", w.ID, text, w.Place, w.Wants.Text)
	}
	if w.BlockedBy != nil {
		text += ": " + w.BlockedBy.Text
	}
	return text
}
