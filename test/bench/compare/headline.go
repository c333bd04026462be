package main

import (
	"bytes"
	"fmt"
	"html"
	"image/color"
	"os"
	"slices"
)

// headlineScenarios lists the groups of bars in the README's picture, from the top.
var headlineScenarios = []scenario{
	{name: "library/64", title: "Go library, 64 callers in one process"},
	{name: "library/1", title: "Go library, 1 caller"},
	{name: "8x64", title: "Raw protocol, 8 connections × 64 requests in flight"},
}

// The layout of the picture, in pixels.
const (
	chartWidth = 790
	barLeft    = 260 // The names are left of the bars.
	longestBar = 460 // The figures are right of the bars.
	barHeight  = 18
	lineHeight = 24
	groupGap   = 16
)

// drawHeadline prints and draws the headline figures, if all of them have been measured.
func (c *comparer) drawHeadline(measured []table) error {
	groups := headlineGroups(measured)
	if groups == nil {
		return nil
	}
	out := newMarkdownTable(c.out, "Headline figures", "load", "service", "pairs/s", "server CPU µs/pair")
	for _, g := range groups {
		title := g.title
		for _, r := range g.rows {
			out.row(title, r.kind.name, r.rates().spread(), short(r.cpuPerPair().median()))
			title = ""
		}
	}
	out.end()
	_, _ = fmt.Fprintf(c.out, "\nThese are plotted in %s.\n", c.headline)
	return os.WriteFile(c.headline, barChart(groups), 0o644) // #nosec G306 -- a chart for the manual
}

// headlineGroups returns a table for each of headlineScenarios, or nil if one is missing. It leaves
// out failed rows, the echo server and the slower configuration of the Redis server.
func headlineGroups(measured []table) (groups []table) {
	for _, s := range headlineScenarios {
		i := slices.IndexFunc(measured, func(t table) bool { return t.name == s.name && t.isMeasured() })
		if i < 0 {
			return nil
		}
		rows := slices.DeleteFunc(slices.Clone(measured[i].rows), func(r *row) bool {
			return r.err != nil || r.kind.noLocks || r.kind.name == persistentRedisKind.name
		})
		groups = append(groups, table{scenario: s, rows: rows})
	}
	return groups
}

// barChart returns an SVG of the median rates. Each group has its own linear scale from zero.
func barChart(groups []table) []byte {
	const title = "Locks acquired and released per second"
	var body bytes.Buffer
	y := lineHeight // the baseline of the current line
	text := func(x float64, attributes, s string) {
		fmt.Fprintf(&body, `<text x="%.1f" y="%d" %s>%s</text>`+"\n", x, y, attributes, html.EscapeString(s))
	}
	text(0, `font-size="20" font-weight="bold"`, title)
	for _, g := range groups {
		y += groupGap + lineHeight
		text(0, `font-weight="bold"`, g.title)
		rates := make([]float64, len(g.rows))
		for i, r := range g.rows {
			rates[i] = r.rates().median()
		}
		for i, r := range g.rows {
			y += lineHeight
			width := max(1, longestBar*rates[i]/slices.Max(rates))
			fill := fmt.Sprintf(`fill="%s"`, hexColor(r.kind.color))
			text(barLeft-10, `text-anchor="end"`, r.kind.name)
			fmt.Fprintf(&body, `<rect x="%d" y="%d" width="%.1f" height="%d" rx="2" %s/>`+"\n",
				barLeft, y-barHeight+4, width, barHeight, fill)
			text(barLeft+width+8, `font-weight="bold" `+fill, short(rates[i]))
		}
	}
	y += groupGap + lineHeight
	text(0, `font-size="13"`, "Each group has its own scale. One server, free keys, loopback. Only etcd writes each lock to disk.")
	const frame = `<svg xmlns="http://www.w3.org/2000/svg" role="img" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d"
 font-family="%s" font-size="15" fill="%s">
<title>%s</title>
%s</svg>
`
	return fmt.Appendf(nil, frame, chartWidth, y+groupGap, fontFamily, hexColor(ink), title, &body)
}

func hexColor(c color.Color) string {
	r, g, b, _ := c.RGBA()
	return fmt.Sprintf("#%02x%02x%02x", r>>8, g>>8, b>>8)
}
