package main

import (
	"context"
	"fmt"
	"math"
	"slices"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
)

const (
	panelsAcross = 3
	panelWidth   = plotWidth / panelsAcross
	panelHeight  = vg.Length(150)
	panelGap     = vg.Length(9)
	unitHeight   = vg.Length(15)
)

// panel is a small plot of one figure against one parameter.
type panel struct {
	// unit labels the y axis. Panels with the same unit share a scale, so their slopes are
	// comparable.
	unit  string
	title string // labels the x axis
	ticks []plot.Tick
	lines []line
}

// isEmpty reports whether the panel has no points, and therefore no scale.
func (p panel) isEmpty() bool {
	return !slices.ContainsFunc(p.lines, func(l line) bool { return len(l.points) > 0 })
}

// line is the curve of one service.
type line struct {
	kind   kind
	points []point
}

type point struct {
	x       float64
	figures figures
}

// drawCurves runs and plots the grow/ and tail measurements.
func (c *comparer) drawCurves(ctx context.Context) error {
	growth, err := c.grow(ctx)
	if err != nil {
		return err
	}
	tail, err := c.tail(ctx)
	if err != nil {
		return err
	}
	panels := slices.DeleteFunc(append(growth, tail...), panel.isEmpty)
	if len(panels) == 0 {
		return nil
	}
	if err := writeCurves(c.curves, panels); err != nil {
		return err
	}
	_, _ = fmt.Fprintf(c.out, "\nThese are plotted in %s.\n", c.curves)
	return nil
}

// writeCurves writes an SVG with all panels.
func writeCurves(file string, panels []panel) error {
	rows := (len(panels) + panelsAcross - 1) / panelsAcross
	image, canvas := newImage(legendHeight + panelHeight*vg.Length(rows))
	var kinds []kind
	for _, p := range panels {
		for _, l := range p.lines {
			if !slices.ContainsFunc(kinds, func(k kind) bool { return k.name == l.kind.name }) {
				kinds = append(kinds, l.kind)
			}
		}
	}
	drawLegend(draw.Crop(canvas, 0, 0, canvas.Max.Y-legendHeight, 0), kinds)
	for i, p := range panels {
		corner := vg.Point{
			X: panelWidth * vg.Length(i%panelsAcross),
			Y: canvas.Max.Y - legendHeight - panelHeight*vg.Length(i/panelsAcross),
		}
		if i == 0 || panels[i-1].unit != p.unit {
			canvas.FillText(textStyle(), vg.Point{X: corner.X + dotRadius, Y: corner.Y - unitHeight/2}, p.unit)
		}
		area := canvas
		area.Min = vg.Point{X: corner.X, Y: corner.Y - panelHeight + panelGap}
		area.Max = vg.Point{X: corner.X + panelWidth - panelGap, Y: corner.Y - unitHeight}
		small := p.plot()
		small.Y.Min, small.Y.Max = scaleOf(p.unit, panels)
		small.Draw(area)
	}
	return writeImage(file, image)
}

// scaleOf returns the powers of ten that enclose all figures of a unit.
func scaleOf(unit string, panels []panel) (least, greatest float64) {
	least = math.Inf(1)
	for _, p := range panels {
		for _, l := range p.lines {
			if _, _, low, high := l.DataRange(); p.unit == unit {
				least, greatest = min(least, low), max(greatest, high)
			}
		}
	}
	return math.Pow(10, math.Floor(math.Log10(least))), math.Pow(10, math.Floor(math.Log10(greatest))+1)
}

func (p panel) plot() *plot.Plot {
	small := newPlot(p.title)
	small.X.Scale, small.X.Tick.Marker = plot.LogScale{}, plot.ConstantTicks(p.ticks)
	small.Y.Scale, small.Y.Tick.Marker = plot.LogScale{}, plot.TickerFunc(decades)
	grid := plotter.NewGrid()
	grid.Horizontal.Color, grid.Vertical.Width = faint, 0
	small.Add(grid)
	for _, l := range p.lines {
		small.Add(l)
	}
	return small
}

// Plot implements plot.Plotter.
func (l line) Plot(canvas draw.Canvas, p *plot.Plot) {
	x, y := p.Transforms(&canvas)
	stroke := draw.LineStyle{Color: l.kind.color, Width: 1}
	var medians []vg.Point
	for _, at := range l.points {
		median := vg.Point{X: x(at.x), Y: y(at.figures.median())}
		canvas.StrokeLine2(stroke, median.X, y(at.figures.min()), median.X, y(at.figures.max()))
		canvas.DrawGlyph(draw.GlyphStyle{Color: l.kind.color, Radius: dotRadius, Shape: draw.CircleGlyph{}}, median)
		medians = append(medians, median)
	}
	canvas.StrokeLines(stroke, medians)
}

// DataRange implements plot.DataRanger. A line without points has an empty range.
func (l line) DataRange() (xmin, xmax, ymin, ymax float64) {
	xmin, ymin = math.Inf(1), math.Inf(1)
	xmax, ymax = math.Inf(-1), math.Inf(-1)
	for _, at := range l.points {
		xmin, xmax = min(xmin, at.x), max(xmax, at.x)
		ymin, ymax = min(ymin, at.figures.min()), max(ymax, at.figures.max())
	}
	return xmin, xmax, ymin, ymax
}
