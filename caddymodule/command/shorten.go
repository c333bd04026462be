package command

import "github.com/mattn/go-runewidth"

const (
	// ellipsis marks omitted text.
	ellipsis = "…"
	// minWidthForTail is the smallest width at which a shortened text keeps its end.
	minWidthForTail = 5
)

// shorten fits text into width columns. It keeps the first head columns and the end.
func shorten(text string, width, head int) string {
	whole := runewidth.StringWidth(text)
	switch {
	case whole <= width:
		return text
	case width < minWidthForTail || head >= width-1:
		return runewidth.Truncate(text, width, ellipsis)
	}
	begin := runewidth.Truncate(text, head, "")
	rest := width - 1 - runewidth.StringWidth(begin)
	return begin + runewidth.TruncateLeft(text, whole-rest, ellipsis)
}

// shortenDistinct shortens texts to width, and places the ellipsis so that as many as possible stay
// distinct.
func shortenDistinct(texts []string, width int) (best []string) {
	mostDifferent := 0
	for _, head := range []int{width / 3, width / 2, width * 2 / 3, 0, width - 1} {
		short := make([]string, len(texts))
		different := make(map[string]struct{}, len(texts))
		for i, text := range texts {
			short[i] = shorten(text, width, head)
			different[short[i]] = struct{}{}
		}
		if len(different) > mostDifferent {
			best, mostDifferent = short, len(different)
		}
		if len(different) == len(texts) {
			break
		}
	}
	return best
}
