package input

import (
	"fmt"
	"regexp"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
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
var comments = lazyRegexp(`(?m)(^|\s)(#|//[ \t]|;[ \t]).*`)

// Token is like [Value] for an access token or its hash, and also removes comments. A single word
// is never a comment, because a token may begin with #.
func Token(name, text string) string {
	value := Value(name, text)
	if !strings.ContainsAny(value, " \t\n") {
		return value
	}
	return unquote(trim(comments().ReplaceAllString(value, "")))
}

// decodeFile is like [Decode], and also converts all line endings to LF.
func decodeFile(text string) string {
	return strings.ReplaceAll(strings.ReplaceAll(Decode(text), "\r\n", "\n"), "\r", "\n")
}

// Decode removes a byte order mark, and converts UTF-16 that has one to UTF-8. Any other text keeps its bytes.
func Decode(text string) string {
	text, _, _ = transform.String(unicode.BOMOverride(transform.Nop), text) // Its decoders never fail.
	return text
}

// DecodePEM is like [Decode] for a PEM file. It also removes the marks of files that were appended to the
// first, because package pem would skip their blocks in silence.
func DecodePEM(file []byte) []byte {
	return []byte(strings.ReplaceAll(Decode(string(file)), "\ufeff", ""))
}

// secretAssignment matches the start of a line that sets a secret. A path may end in such a name.
var secretAssignment = lazyRegexp(`(LOCK_(?:ACCESS_TOKEN|SECRET))["']?[\s=:]`)

// CheckNoSecret fails if a value has swallowed the line of a secret, as happens when an environment file
// loses its line ends. Call it before any message can quote the value. Its error follows the setting's name.
func CheckNoSecret(value string) error {
	found := secretAssignment().FindStringSubmatch(trim(value))
	if found == nil {
		return nil
	}
	return fmt.Errorf("contains the variable %s; give each variable its own line, and check the line ends of the environment file", found[1])
}
