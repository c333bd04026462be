package cli

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// QuoteKey formats key as a single whitespace-free field.
func QuoteKey(key string) string { return adminapi.QuoteKey(key) }

var quotedNote = regexp.MustCompile(`note: ("(?:[^"\\]|\\.)*")`)

// printableMessage is like [wire.Printable], but the notes in a message keep their spaces and joiners.
// Elsewhere such a character is often the mistake that the message is about.
func printableMessage(message string) string {
	var text strings.Builder
	done := 0
	for _, match := range quotedNote.FindAllStringSubmatchIndex(message, -1) {
		start, end := match[2], match[3]
		if note, err := strconv.Unquote(message[start:end]); err == nil {
			text.WriteString(wire.Printable(message[done:start]) + adminapi.NoteText(note))
			done = end
		}
	}
	return text.String() + wire.Printable(message[done:])
}

// JSONLine returns object as one line of JSON that is safe to print on a terminal.
func JSONLine(object any) []byte {
	line, err := json.Marshal(object)
	if err != nil {
		panic(err) // The output types always marshal.
	}
	return append(escapeUnprintable(line), '\n')
}

// escapeUnprintable escapes the unprintable characters in JSON text. JSON itself requires that only
// for the C0 control characters.
func escapeUnprintable(text []byte) []byte {
	var escaped []byte
	for _, r := range string(text) {
		switch {
		case r < utf8.RuneSelf && r != 0x7f, strconv.IsPrint(r):
			escaped = utf8.AppendRune(escaped, r)
		case r > 0xffff:
			first, second := utf16.EncodeRune(r)
			escaped = fmt.Appendf(escaped, `\u%04x\u%04x`, first, second)
		default:
			escaped = fmt.Appendf(escaped, `\u%04x`, r)
		}
	}
	return escaped
}

// Count formats n with the matching noun.
func Count[N int | uint64](n N, singular, plural string) string {
	if n == 1 {
		return "1 " + singular
	}
	return fmt.Sprintf("%d %s", n, plural)
}
