package main

import (
	"bytes"
	"image/color"
	"math"
	"os"
	"strconv"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/font"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"
)

// ink has a contrast of 4.3 to 1 with both a white and a nearly black page. The pictures have no
// background of their own.
var ink = color.Gray{Y: 0x79}

const fontFamily = "Liberation Sans,Arial,Helvetica,sans-serif"

// faint is the colour of grid lines.
var faint = color.NRGBA{R: 0x79, G: 0x79, B: 0x79, A: 0x80}

const (
	plotWidth  = vg.Length(660)
	costsWidth = vg.Length(260) // of the panel on the right
	rowHeight  = vg.Length(40)
	// frameHeight is the height of the legend plus the x axis.
	frameHeight  = vg.Length(70)
	legendHeight = vg.Length(24)
	textSize     = vg.Length(9)
	dotRadius    = vg.Length(3)
)

// writePlot plots the tables of one comparison as an SVG, with a dot for each median and a line
// from minimum to maximum.
func writePlot(file string, tables []table) error {
	image, canvas := newImage(frameHeight + rowHeight*vg.Length(len(tables)))
	var kinds []kind
	for _, r := range tables[0].rows {
		kinds = append(kinds, r.kind)
	}
	drawLegend(draw.Crop(canvas, 0, 0, canvas.Max.Y-legendHeight, 0), kinds)

	below := draw.Crop(canvas, 0, -dotRadius, 0, -legendHeight)
	rates := newPanel(tables, "pairs a second", (*sample).Rate)
	rates.Draw(draw.Crop(below, 0, -costsWidth, 0, 0))
	costs := newPanel(tables, "µs of server CPU for a pair", (*sample).cpuPerPair)
	costs.Y.Tick.Marker = plot.ConstantTicks{} // the names are on the left
	costs.Draw(draw.Crop(below, plotWidth-costsWidth+3*dotRadius, 0, 0, 0))
	return writeImage(file, image)
}

func newImage(height vg.Length) (*vgsvg.Canvas, draw.Canvas) {
	plot.DefaultFont = font.Font{Typeface: "Liberation", Variant: "Sans"}
	image := vgsvg.New(plotWidth, height)
	return image, draw.New(image)
}

func writeImage(file string, image *vgsvg.Canvas) error {
	var text bytes.Buffer
	if _, err := image.WriteTo(&text); err != nil {
		return err
	}
	// Add fallback fonts with the same metrics.
	svg := bytes.ReplaceAll(text.Bytes(), []byte("Liberation Sans"), []byte(fontFamily))
	return os.WriteFile(file, svg, 0o644) // #nosec G306 -- a chart for the manual
}

func textStyle() draw.TextStyle {
	style := plot.New().Legend.TextStyle
	style.Color, style.Font.Size, style.YAlign = ink, textSize, draw.YCenter
	return style
}

func drawLegend(canvas draw.Canvas, kinds []kind) {
	style := textStyle()
	at := vg.Point{X: canvas.Min.X + 2*dotRadius, Y: canvas.Center().Y}
	for _, k := range kinds {
		canvas.DrawGlyph(draw.GlyphStyle{Color: k.color, Radius: dotRadius, Shape: draw.CircleGlyph{}}, at)
		at.X += 3 * dotRadius
		canvas.FillText(style, at, k.name)
		at.X += style.Width(k.name) + 6*dotRadius
	}
}

// newPanel returns a plot with a band for each table, from the top, and a dot for each service.
func newPanel(tables []table, title string, figure func(*sample) float64) *plot.Plot {
	p := newPlot(title)
	p.X.Scale, p.X.Tick.Marker = plot.LogScale{}, plot.TickerFunc(decades)
	grid := plotter.NewGrid()
	grid.Vertical.Color, grid.Horizontal.Width = faint, 0
	p.Add(grid, separators(len(tables)))
	names := make([]string, len(tables))
	for i, t := range tables {
		place := len(tables) - 1 - i
		names[place] = t.short
		for k, r := range t.rows {
			if r.err == nil && r.load == t.load {
				within := 0.5 - float64(k+1)/float64(len(t.rows)+1)
				p.Add(dot{r.kind.color, collect(r.samples, figure), float64(place) + within})
			}
		}
	}
	p.NominalY(names...)
	p.Y.Min, p.Y.Max = -0.5, float64(len(tables))-0.5
	return p
}

// newPlot returns an empty plot in the common style, with title on the x axis.
func newPlot(title string) *plot.Plot {
	p := plot.New()
	p.X.Label.Text = title
	p.BackgroundColor = color.Transparent
	for _, axis := range []*plot.Axis{&p.X, &p.Y} {
		axis.Color, axis.Tick.Color = faint, faint
		axis.Label.TextStyle.Color, axis.Tick.Label.Color = ink, ink
		axis.Label.TextStyle.Font.Size, axis.Tick.Label.Font.Size = textSize, textSize
	}
	return p
}

// decades returns a tick for each power of ten. Both limits must be powers of ten.
func decades(least, greatest float64) []plot.Tick {
	var ticks []plot.Tick
	for e := math.Round(math.Log10(least)); e <= math.Round(math.Log10(greatest)); e++ {
		value := math.Pow(10, e)
		scaled, unit := thousands(value)
		ticks = append(ticks, plot.Tick{Value: value, Label: strconv.FormatFloat(scaled, 'g', 3, 64) + unit})
	}
	return ticks
}

// separators draws the lines between that number of bands.
type separators int

// Plot implements plot.Plotter.
func (n separators) Plot(canvas draw.Canvas, p *plot.Plot) {
	_, y := p.Transforms(&canvas)
	for i := range int(n) - 1 {
		at := y(float64(i) + 0.5)
		canvas.StrokeLine2(draw.LineStyle{Color: faint, Width: 0.25}, canvas.Min.X, at, canvas.Max.X, at)
	}
}

// dot draws the median and range of one service.
type dot struct {
	color   color.Color
	figures figures
	y       float64
}

// Plot implements plot.Plotter.
func (d dot) Plot(canvas draw.Canvas, p *plot.Plot) {
	x, y := p.Transforms(&canvas)
	line := draw.LineStyle{Color: d.color, Width: 1}
	canvas.StrokeLine2(line, x(d.figures.min()), y(d.y), x(d.figures.max()), y(d.y))
	canvas.DrawGlyph(draw.GlyphStyle{Color: d.color, Radius: dotRadius, Shape: draw.CircleGlyph{}},
		vg.Point{X: x(d.figures.median()), Y: y(d.y)})
}

// DataRange implements plot.DataRanger. It rounds the range out to powers of ten.
func (d dot) DataRange() (xmin, xmax, ymin, ymax float64) {
	return math.Pow(10, math.Floor(math.Log10(d.figures.min()))), math.Pow(10, math.Ceil(math.Log10(d.figures.max()))), d.y, d.y
}
