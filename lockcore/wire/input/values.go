package input

import (
	"encoding/binary"
	"regexp"
	"strings"
	"unicode/utf16"
)

// Value extracts a secret, path or similar value from text. It removes surrounding white space and
// quotes. If text is an environment file or a script with a line name=value, it returns that value.
// The text may be UTF-16, as Windows writes it.
func Value(name, text string) string {
	text = decodeFile(text)
	line := regexp.MustCompile(`(?im)^[\s\x{FEFF}]*(?:export\s+|set\s+|\$env:)?` + regexp.QuoteMeta(name) + `(?:[ \t]*[=:]|[ \t])(.*)$`)
	if found := line.FindStringSubmatch(text); found != nil {
		text = found[1]
	}
	return unquote(trim(text))
}

// comments matches a comment to the end of its line.
var comments = regexp.MustCompile(`(?m)(^|\s)(#|//[ \t]|;[ \t]).*`)

// Token is like [Value] for an access token or its hash, and also removes comments. A single word
// is never a comment, because a token may begin with #.
func Token(name, text string) string {
	value := Value(name, text)
	if !strings.ContainsAny(value, " \t\n") {
		return value
	}
	return unquote(trim(comments.ReplaceAllString(value, "")))
}

// decodeFile converts UTF-16 with a byte order mark to UTF-8, and all line endings to LF.
func decodeFile(text string) string {
	return strings.ReplaceAll(strings.ReplaceAll(toUTF8(text), "\r\n", "\n"), "\r", "\n")
}

func toUTF8(text string) string {
	var order binary.ByteOrder = binary.LittleEndian
	switch {
	case strings.HasPrefix(text, "\xfe\xff"):
		order = binary.BigEndian
	case !strings.HasPrefix(text, "\xff\xfe"):
		return text
	}
	units := make([]uint16, len(text)/2)
	for i := range units {
		units[i] = order.Uint16([]byte(text[2*i:]))
	}
	return string(utf16.Decode(units))
}
