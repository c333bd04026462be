package input

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// lookAlikes maps ASCII characters to the substitutes that word processors, phones and other
// keyboards produce. Full-width forms are a contiguous range, which normalizeRune handles.
var lookAlikes = map[rune]string{
	'"': "“”„‟«»″", '\'': "‘’‛‹›′´`", ',': "‚،、､﹐", ';': "؛﹔", '-': "‐‑‒–—−﹣", '.': "。｡", ':': "∶꞉﹕", '/': "∕⁄",
}

// asciiOf is the inverse of lookAlikes.
var asciiOf = func() map[rune]rune {
	ascii := make(map[rune]rune)
	for plain, others := range lookAlikes {
		for _, other := range others {
			ascii[other] = plain
		}
	}
	return ascii
}()

// Word normalizes a word that a program interprets, such as a number or an option name. It removes
// surrounding quotes and invisible characters, and replaces look-alikes with ASCII.
func Word(text string) string { return unquote(trim(normalize(text))) }

// normalize replaces look-alikes of ASCII characters, digits and spaces, and drops invisible
// characters.
func normalize(text string) string { return strings.Map(normalizeRune, text) }

func normalizeRune(r rune) rune {
	switch {
	case r < utf8.RuneSelf:
		return r
	case unicode.IsSpace(r):
		return ' '
	case unicode.Is(unicode.Cf, r):
		return -1
	case '！' <= r && r <= '～':
		return r - '！' + '!'
	case '٠' <= r && r <= '٩':
		return r - '٠' + '0'
	case '۰' <= r && r <= '۹':
		return r - '۰' + '0'
	}
	if ascii, ok := asciiOf[r]; ok {
		return ascii
	}
	return r
}

// trim removes white space and invisible characters from both ends.
func trim(text string) string {
	return strings.TrimFunc(text, func(r rune) bool {
		return r == 0 || unicode.IsSpace(r) || unicode.Is(unicode.Cf, r)
	})
}

// unquote removes one pair of surrounding quotes of any style.
func unquote(text string) string {
	first, n := utf8.DecodeRuneInString(text)
	last, m := utf8.DecodeLastRuneInString(text)
	if quote := normalizeRune(first); len(text) < n+m || quote != normalizeRune(last) || quote != '"' && quote != '\'' {
		return text
	}
	return trim(text[n : len(text)-m])
}

// Stray describes the first character that is probably in word by mistake: one of separators, a
// quote at either end, or a look-alike of an ASCII character. It returns "" if there is none.
func Stray(word, separators string) string {
	for i, r := range word {
		ascii := normalizeRune(r)
		atEnd := i == 0 || i+utf8.RuneLen(r) >= len(word)
		switch {
		case strings.ContainsRune(separators, ascii), atEnd && strings.ContainsRune("\"'`,;", ascii):
			return describeRune(r)
		case ascii != r && (atEnd || !occursInWords(r)) && !isArabicDigit(r):
			return describeRune(r)
		}
	}
	return ""
}

// occursInWords reports whether r is normal inside a word. That is true of the apostrophe, and of
// the joiners in Arabic and Indic scripts and in emoji.
func occursInWords(r rune) bool {
	const nonJoiner, joiner = '\u200c', '\u200d'
	return r == '’' || r == nonJoiner || r == joiner
}

// isArabicDigit reports whether a look-alike is an Arabic digit, as opposed to a full-width one.
func isArabicDigit(r rune) bool { return unicode.IsDigit(r) && r < '０' }

// describeRune names a character so that users can identify it, even if it is invisible or looks
// like another.
func describeRune(r rune) string {
	switch {
	case r < utf8.RuneSelf && unicode.IsPrint(r):
		return fmt.Sprintf("the character %c", r)
	case unicode.IsPrint(r):
		return fmt.Sprintf("the character %c (%U)", r, r)
	}
	return fmt.Sprintf("an invisible character (%U)", r)
}
