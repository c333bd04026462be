package operator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/mattn/go-runewidth"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const day = 24 * time.Hour

// formatDuration formats a duration with at most two units.
func formatDuration[D time.Duration | adminapi.Seconds](duration D) string {
	return adminapi.DurationText(duration)
}

// printable escapes untrusted text, so that it cannot control the terminal.
func printable(text string) string { return wire.Printable(text) }

func jsonLines[T any](objects []T) string {
	var text strings.Builder
	for _, object := range objects {
		text.Write(cli.JSONLine(object))
	}
	return text.String()
}

// printableLines is like printable but keeps line breaks.
func printableLines(text string) string {
	lines := strings.Split(text, "\n")
	for i := range lines {
		lines[i] = printable(lines[i])
	}
	return strings.Join(lines, "\n")
}

// clientLabel joins a client's identity and its own name, as one field.
func clientLabel(o *adminapi.Owner) string { return adminapi.ClientLabel(o) }

// ownerText formats a client's identity, its name or else its ID, and its address.
func ownerText(o *adminapi.Owner) string { return printable(adminapi.OwnerText(o)) }

// clientRow returns a table row with a client between other cells.
func clientRow(before []cell, o *adminapi.Owner, after ...string) []cell {
	client := cell{text: ownerText(o)}
	if o.ClientName != "" {
		client.name = printable(clientLabel(o))
	}
	return slices.Concat(before, []cell{client}, cells(after...))
}

// holderName returns a client's identity and name, or its address if it has neither.
func holderName(o *adminapi.Owner) string { return cmp.Or(clientLabel(o), o.Address) }

// kindText formats the kind of a lock as one field.
func kindText(s adminapi.Sharing) string {
	if s.Kind == adminapi.KindSemaphore {
		return fmt.Sprintf("1-of-%d", s.MaxHolders)
	}
	return printable(cmp.Or(s.Kind, adminapi.KindExclusive))
}

// leftText formats the rest of a lease as one field, and marks a lock whose holder is done.
func leftText(h *adminapi.Hold) string {
	if h.Finished {
		return formatDuration(h.LeaseLeft) + "(done)"
	}
	return formatDuration(h.LeaseLeft)
}

// absenceText says for how long a holder has been disconnected, or returns "".
func absenceText(h *adminapi.Hold) string {
	if h.Disconnected == nil {
		return ""
	}
	return "disconnected for " + atLeast(h.Disconnected.IsLeast) + formatDuration(h.Disconnected.For)
}

// absenceLine is the line below a table of holders for one that is disconnected, or "". label names its row.
func absenceLine(label string, h *adminapi.Hold) string {
	if h.Disconnected == nil {
		return ""
	}
	return label + ": the holder has been " + absenceText(h) + "\n"
}

func isShared(s adminapi.Sharing) bool { return kindText(s) != adminapi.KindExclusive }

// atLeast returns the prefix for a count that may be a lower bound.
func atLeast(lowerBound bool) string {
	if lowerBound {
		return "at least "
	}
	return ""
}

const (
	// ellipsis marks omitted text.
	ellipsis = "…"
	// minWidthForTail is the smallest width at which a shortened text keeps its end.
	minWidthForTail = 5
)

// shorten fits text into width columns. It keeps the first head columns and the end.
func shorten(text string, width, head int) string {
	fullWidth := runewidth.StringWidth(text)
	switch {
	case fullWidth <= width:
		return text
	case width < minWidthForTail || head >= width-1:
		return runewidth.Truncate(text, width, ellipsis)
	}
	start := runewidth.Truncate(text, head, "")
	rest := width - 1 - runewidth.StringWidth(start)
	return start + runewidth.TruncateLeft(text, fullWidth-rest, ellipsis)
}

// shortenDistinct shortens texts to width, and places the ellipsis so that as many as possible stay
// distinct. It keeps the first preferredHead columns, unless another place is better.
func shortenDistinct(texts []string, width, preferredHead int) (best []string) {
	maxDistinct := 0
	for _, head := range []int{preferredHead, width / 3, width / 2, width * 2 / 3, 0, width - 1} {
		short := make([]string, len(texts))
		distinct := make(map[string]struct{}, len(texts))
		for i, text := range texts {
			short[i] = shorten(text, width, head)
			distinct[short[i]] = struct{}{}
		}
		if len(distinct) > maxDistinct {
			best, maxDistinct = short, len(distinct)
		}
		if len(distinct) == len(texts) {
			break
		}
	}
	return best
}
