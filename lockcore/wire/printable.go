package wire

import (
	"strconv"
	"strings"
	"unicode/utf8"
)

// Printable makes text safe for terminals and logs. It replaces control characters, format
// characters such as direction overrides, and invalid UTF-8 with Go escapes. Backslashes are kept,
// so names that the text already quotes are not escaped twice.
func Printable(text string) string {
	if isPrintable(text) {
		return text
	}
	return escape(text, false)
}

// PrintableName is like Printable for a key or another name, but never maps two names to the same
// result. If the name needs or already contains an escape, every backslash is doubled.
func PrintableName(name string) string {
	if isPrintable(name) && !hasEscape(name) {
		return name
	}
	return escape(name, true)
}

func isPrintable(text string) bool {
	for i := 0; i < len(text); {
		if c := text[i]; c >= ' ' && c < 0x7f {
			i++
			continue
		}
		r, size := utf8.DecodeRuneInString(text[i:])
		if r == utf8.RuneError && size == 1 || !strconv.IsPrint(r) {
			return false
		}
		i += size
	}
	return true
}

func escape(text string, backslashes bool) string {
	var b strings.Builder
	for len(text) > 0 {
		r, size := utf8.DecodeRuneInString(text)
		switch {
		case r == '\\' && backslashes:
			b.WriteString(`\\`)
		case isPrintable(text[:size]):
			b.WriteString(text[:size])
		default:
			quoted := strconv.Quote(text[:size])
			b.WriteString(quoted[1 : len(quoted)-1])
		}
		text = text[size:]
	}
	return b.String()
}

// hasEscape reports whether text contains a Go escape sequence.
func hasEscape(text string) bool {
	if !strings.Contains(text, `\`) {
		return false // This search is much faster than the loop.
	}
	for i := range len(text) {
		if text[i] == '\\' {
			if _, _, _, err := strconv.UnquoteChar(text[i:], 0); err == nil {
				return true
			}
		}
	}
	return false
}
