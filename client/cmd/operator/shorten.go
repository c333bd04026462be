package operator

import "github.com/mattn/go-runewidth"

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
// distinct.
func shortenDistinct(texts []string, width int) (best []string) {
	maxDistinct := 0
	for _, head := range []int{width / 3, width / 2, width * 2 / 3, 0, width - 1} {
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
