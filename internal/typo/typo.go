// Package typo finds keys, names and secrets that are valid, but probably not what their author
// meant. The plugin and the command line check values here after they have parsed them, so a
// Caddyfile, JSON and an argument get the same advice.
//
// Each function returns a clause that names the cause and says what to write, or "" if the value
// looks intended. Callers only warn, because any bytes may be a key.
package typo

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/caddylock/caddylock/lockcore/wire/input"
)

// check returns advice for one kind of mistake, or "".
type check func(text string) string

// first returns the advice of the first check that has any.
func first(text string, checks ...check) string {
	for _, c := range checks {
		if advice := c(text); advice != "" {
			return advice
		}
	}
	return ""
}

// matching returns a check for a regular expression. The advice follows the matched text.
func matching(pattern, advice string) check {
	re := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) }) // A command needs few of them.
	return func(text string) string {
		if found := re().FindString(text); found != "" {
			return "'" + strings.TrimSpace(found) + "' " + advice
		}
		return ""
	}
}

// InKey checks a key to lock or to look up.
func InKey(key string) string {
	if isPlain(key) {
		return "" // lock_api checks the key of every request.
	}
	return first(key, comment, variable, keyPattern, keyList, character, decomposed)
}

// isPlain reports whether text has only ASCII letters and digits, with separators after the first.
func isPlain(text string) bool {
	for i, c := range []byte(text) {
		alphanumeric := '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
		if !alphanumeric && (i == 0 || strings.IndexByte("/-_.:@=", c) < 0) {
			return false
		}
	}
	return true
}

// InPrefix checks the prefix that selects the keys of a listing.
func InPrefix(prefix string) string {
	return first(prefix, comment, variable, prefixPattern, keyList, character, decomposed)
}

// InRule checks the key of an access rule, including the * that makes it a prefix.
func InRule(key string) string {
	if advice := first(key, encoding, comment, joinedComment, remark, conjunction, variable, identity, negation, rulePattern, directory); advice != "" {
		return advice
	}
	if stem, isPrefix := strings.CutSuffix(key, "*"); isPrefix {
		key = stem + "x" // Keys go on after a prefix, so it may end in a space or a quote.
	}
	return first(key, list, character, decomposed)
}

// InName checks a login, or the name of a client or an operator.
func InName(name string) string {
	return first(name, encoding, comment, remark, conjunction, variable, list, nameList, character, decomposed)
}

// InField checks the value of a certificate's field, which often has commas and spaces.
func InField(value string) string {
	return first(value, encoding, comment, variable, character, decomposed)
}

// InSecret checks a secret whose placeholders are expanded. The advice never quotes it.
func InSecret(secret string) string {
	switch {
	case strings.Contains(secret, "\n") || commentPattern.MatchString(secret):
		return "its comments and further lines are part of the secret; leave only the secret"
	case twoSecrets.MatchString(secret):
		return "it looks like two secrets, but is used as one; write each as a value of its own"
	case reference.MatchString(secret):
		return "it looks like the name of a variable or a file, which is easy to guess; write {env.NAME} or {file.PATH}"
	}
	return ""
}

var (
	twoSecrets = regexp.MustCompile(`\S{16}[\s,;]+\S{16}`)
	reference  = regexp.MustCompile(`^(\$[A-Z_]+|%[A-Z_]+%|(env|file)\.\S+|/(etc|home|mnt|opt|run|srv|var)/\S+)$`)
)

// commentPattern matches the start of a comment in common languages. //host/share is a path.
var commentPattern = regexp.MustCompile(`(^|\s)(//\pL*|#|--|;|<!--)(\s|$)|\s(#\D|/\*)|^\*/$`)

// IsComment reports whether text contains something that starts or ends a comment elsewhere.
func IsComment(text string) bool { return commentPattern.MatchString(text) }

func comment(text string) string {
	if found := strings.TrimSpace(commentPattern.FindString(text)); found != "" {
		return "'" + found + "' does not start a comment here, so the words after it count too; remove them, or in a Caddyfile or a shell write a space and an unquoted #"
	}
	return ""
}

// patternSyntax matches the syntax of globs, regular expressions, SQL and message brokers. It
// leaves the query of a URL alone.
const patternSyntax = `\?+($|[^=]*$)|\[[!^]?(\w-\w)+\]|\{\w+((\.\.|,)\w+)+\}|\(.*\|.*\)|\.\+|\\[dw][+*{]|^\^|\$$|[/:_-]%$|/[#+]$|/\+/|\.>$`

var (
	keyPattern    = matching(`\*+|`+patternSyntax, "is not a wildcard, and keys are compared byte for byte; write one exact key")
	prefixPattern = matching(`\*+|`+patternSyntax, "is not a wildcard; write only the start of the keys, such as jobs/")
	// In orders.* the dot is a separator, but not where a slash is one.
	rulePattern = matching(`(^|[:_-]|/[^/.{}]*)\.\*$|\[[^\]:]+\]|\||\\[dw.]|`+patternSyntax,
		"is not a pattern, and the only wildcard is a * at the end; list the keys, or write a prefix such as shared/*")

	variable      = matching(`\$\{?[A-Z][A-Z0-9_]+\}?|\{\$\w+\}|%[A-Z][A-Z_]{2,}%`, "was not replaced by a variable's value; write {env.NAME} in a configuration, or double quotes in a shell")
	joinedComment = matching(`(#|//)$`, "at the end is part of the key; start a comment with a space and #")
	remark        = matching(`^\([^()|]*\)?$`, "is a value, and not a remark; remove it, or in a Caddyfile start a comment with #")
	conjunction   = matching(`^(?i:and|or|&&?)$`, "is a value of its own, and does not join the others; remove it")
	negation      = matching(`^!`, "does not exclude keys; use a deny rule to forbid keys")
	directory     = matching(`/$`, "at the end does not make a prefix; write /* to match the keys below it")
	nameList      = matching(`^[a-z0-9@._-]+( [a-z0-9@._-]+)+$`, "is one name; write each name as a value of its own")
)

// identityPattern matches {identity} and the placeholders that operators mistake for it.
var identityPattern = regexp.MustCompile(`(?i)\{\s*(identity|client|client_name|clientname|client\.name|name|user|username|access\.client|lock\.identity)\s*\}`)

func identity(key string) string {
	for _, found := range identityPattern.FindAllString(key, -1) {
		if found != "{identity}" {
			return "'" + found + "' is not a placeholder; use {identity} for the client's name"
		}
	}
	return ""
}

// listPattern matches the separator of a list: a comma, a semicolon, or a space between two paths.
var listPattern = regexp.MustCompile(`[,;]|/\S*\s+\S*/`)

// list leaves text with = alone, which is probably a distinguished name or a set of labels.
func list(text string) string {
	if listPattern.MatchString(text) && !strings.Contains(text, "=") {
		return "it looks like a list, but is one value; write each as a value of its own, without commas or semicolons"
	}
	return ""
}

// clearList matches a separator that is followed by a space or stands between two paths.
var clearList = regexp.MustCompile(`[,;]\s|/.*[,;\s].*/`)

// keyList is like list, but accepts a key such as "a,b". A command would warn at each run, whereas
// a configuration warns once.
func keyList(key string) string {
	if !clearList.MatchString(key) {
		return ""
	}
	return list(key)
}

func character(text string) string {
	if stray := input.Stray(text, "\t"); stray != "" {
		return "it contains " + stray + ", which makes it a different value; remove or retype that character"
	}
	if strings.Trim(text, " ") != text {
		return "it begins or ends with a space, which makes it a different value; remove the space"
	}
	return ""
}

// encoding finds text from a file that is not in UTF-8. The parsers of the Caddyfile and of JSON replace each
// invalid byte with U+FFFD, whereas a placeholder keeps it. ContainsRune finds both.
func encoding(text string) string {
	if !strings.ContainsRune(text, utf8.RuneError) {
		return ""
	}
	return "it has a character that was not written in UTF-8, so it does not match the same text from a client; the file is probably in Windows-1252 (ANSI), so save it as UTF-8"
}

// InArgument checks the encoding of a key or a prefix from the command line, which depends on the caller's locale.
func InArgument(key string) string {
	switch {
	case !utf8.ValidString(key):
		return "it is not UTF-8, so the same text from a client that uses UTF-8 is another key; set a locale such as LC_ALL=C.UTF-8, or convert it with iconv"
	case strings.ContainsRune(key, utf8.RuneError):
		return "it has the replacement character U+FFFD, so a program has probably misread it, and the original text is another key; give that program a locale such as LC_ALL=C.UTF-8"
	}
	return ""
}

// decomposed finds text that differs from the Unicode form that keyboards produce. File names from
// macOS often do.
func decomposed(text string) string {
	if norm.NFC.IsNormalString(text) {
		return ""
	}
	return fmt.Sprintf("it is not in the composed Unicode form (NFC), so %+q differs from the same text typed on a keyboard, %+q; retype it, or convert it to NFC", text, norm.NFC.String(text))
}

// OtherForms returns the composed and the decomposed Unicode form of text, except for text itself.
// They look the same as text, but have other bytes.
func OtherForms(text string) []string {
	forms := slices.Compact([]string{norm.NFC.String(text), norm.NFD.String(text)})
	return slices.DeleteFunc(forms, func(form string) bool { return form == text })
}
