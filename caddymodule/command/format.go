package command

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/caddylock/caddylock/caddymodule/api"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const day = 24 * time.Hour

// formatDuration formats a duration with at most two units.
func formatDuration[D time.Duration | api.Seconds](duration D) string {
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

// quoteKey formats key as a single whitespace-free field. It quotes a key with special characters,
// and writes spaces as \x20.
func quoteKey(key string) string {
	quoted := strconv.Quote(key)
	if quoted == `"`+key+`"` && !strings.Contains(key, " ") {
		return key
	}
	return strings.ReplaceAll(quoted, " ", `\x20`)
}

// printable escapes untrusted text, so that it cannot control the terminal.
func printable(text string) string { return wire.Printable(text) }

// jsonLine returns object as one line of JSON that is safe to print on a terminal.
func jsonLine(object any) []byte {
	line, err := json.Marshal(object)
	if err != nil {
		panic(err) // The output types always marshal.
	}
	return append(escapeUnprintable(line), '\n')
}

func jsonLines[T any](objects []T) string {
	var text strings.Builder
	for _, object := range objects {
		text.Write(jsonLine(object))
	}
	return text.String()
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

// printableLines is like printable but keeps line breaks.
func printableLines(text string) string {
	lines := strings.Split(text, "\n")
	for i := range lines {
		lines[i] = printable(lines[i])
	}
	return strings.Join(lines, "\n")
}

func count[N int | uint64](n N, singular, plural string) string {
	if n == 1 {
		return "1 " + singular
	}
	return fmt.Sprintf("%d %s", n, plural)
}

// milliseconds rounds up, as the protocol does.
func milliseconds(d time.Duration) int64 {
	return int64((d + time.Millisecond - 1) / time.Millisecond)
}

// ownerText formats a client's identity, ID and address.
func ownerText(o *api.Owner) string {
	if names := strings.TrimSpace(o.Identity + " " + o.Client); names != "" {
		return printable(names + " at " + o.Address)
	}
	return printable(o.Address)
}

// holderName returns a client's identity, or its address if it is anonymous.
func holderName(o *api.Owner) string { return cmp.Or(o.Identity, o.Address) }

// atLeast returns the prefix for a count that may be a lower bound.
func atLeast(lowerBound bool) string {
	if lowerBound {
		return "at least "
	}
	return ""
}
