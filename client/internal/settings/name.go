package settings

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// IsName reports whether text has a letter or a digit, in any script.
func IsName(text string) bool {
	return strings.ContainsFunc(text, isAlphanumeric) || strings.ContainsFunc(text, isLostInID)
}

// DistinctName keeps names apart that differ only in letters that a client ID cannot carry. It gives such a
// name six hexadecimal digits of its SHA-256, which is as much of a name's end as shortening keeps. The
// clients of all languages compute the same digits.
func DistinctName(name string) string {
	name = norm.NFC.String(name) // File names from macOS have decomposed accents.
	if !strings.ContainsFunc(name, isLostInID) {
		return name
	}

	sum := sha256.Sum256([]byte(name))
	if !strings.ContainsFunc(name, isAlphanumeric) {
		name = "client"
	}
	return fmt.Sprintf("%s-%x", name, sum[:3])
}

func isAlphanumeric(r rune) bool {
	return r <= unicode.MaxASCII && unicode.In(r, unicode.Letter, unicode.Digit)
}

// isLostInID reports whether r is a part of a word that a client ID cannot carry. An invalid byte is probably
// a letter in another encoding. Spaces and symbols become hyphens, which leaves the name readable.
func isLostInID(r rune) bool {
	const emojiSelector = '\ufe0f' // It is a mark, but belongs to a symbol.
	if r <= unicode.MaxASCII || r == emojiSelector {
		return false
	}
	return r == utf8.RuneError || unicode.In(r, unicode.Letter, unicode.Number, unicode.Mark)
}
