package report

import (
	"fmt"
	"html/template"
	"math"
	"strings"

	"rollcall/load/measure"
)

// plot is a line chart, usually over time.
type plot struct {
	title string
	unit  func(float64) string
	log   bool
	lines []curve
	from  float64 // start of the x axis, in seconds
	to    float64

	faults []Fault
	labels []string // if set, labels for x = 0, 1, 2, ..., which replace the time axis
}

// curve is a line of a plot; a NaN is a gap.
type curve struct {
	name   string
	colour string
	values []float64
	at     []float64 // the time of each value, in seconds
}

// Size and margins of a plot, in SVG units.
const (
	wide, high              = 860.0, 220.0
	left, right, top, below = 70.0, 12.0, 28.0, 26.0
)

func (p *plot) x(t float64) float64 {
	return left + (t-p.from)/max(p.to-p.from, 1e-9)*(wide-left-right)
}

// scale returns the range of the y axis, rounded outwards to tick marks, and the marks.
func (p *plot) scale() (low, up float64, marks []float64) {
	least, most := math.Inf(1), 0.0
	for _, c := range p.lines {
		for _, v := range c.values {
			if v > 0 {
				least = min(least, v)
			}
			if v > most {
				most = v
			}
		}
	}
	if p.log && most > 0 {
		low, up = math.Pow(10, math.Floor(math.Log10(least))), math.Pow(10, math.Ceil(math.Log10(most*1.0001)))
		for m := low; m <= up*1.01; m *= 10 {
			marks = append(marks, m)
		}
		return low, up, marks
	}
	step := niceStep(max(most, 1e-9) / 4)
	up = math.Ceil(max(most, 1e-9)/step) * step
	for m := 0.0; m <= up*1.001; m += step {
		marks = append(marks, m)
	}
	return 0, up, marks
}

// niceStep rounds v up to 1, 2 or 5 times a power of ten.
func niceStep(v float64) float64 {
	p := math.Pow(10, math.Floor(math.Log10(v)))
	for _, f := range []float64{1, 2, 5, 10} {
		if f*p >= v*0.999 {
			return f * p
		}
	}
	return 10 * p
}

func (p *plot) y(v, low, up float64) float64 {
	share := (v - low) / max(up-low, 1e-12)
	if p.log {
		share = math.Log10(max(v, low)/low) / max(math.Log10(up/low), 1e-9)
	}
	return high - below - share*(high-top-below)
}

// svg draws the plot.
func (p *plot) svg() template.HTML {
	var b strings.Builder
	low, up, marks := p.scale()
	open(&b, p.title)
	for _, m := range marks {
		y := p.y(m, low, up)
		fmt.Fprintf(&b, `<line class="grid" x1="%.0f" x2="%.0f" y1="%.1f" y2="%.1f"/>`, left, wide-right, y, y)
		fmt.Fprintf(&b, `<text class="mark" x="%.0f" y="%.1f" text-anchor="end">%s</text>`, left-6, y+4, escape(p.unit(m)))
	}
	p.axis(&b)
	p.bands(&b)
	if p.from < 0 && p.labels == nil {
		fmt.Fprintf(&b, `<line class="zero" x1="%.1f" x2="%.1f" y1="%.0f" y2="%.0f"/>`, p.x(0), p.x(0), top, high-below)
	}
	at := wide - right
	for i := len(p.lines) - 1; i >= 0; i-- {
		c := p.lines[i]
		at -= float64(len([]rune(c.name)))*6.6 + 14
		fmt.Fprintf(&b, `<text class="key" x="%.0f" y="18" fill="%s">● %s</text>`, at, c.colour, escape(c.name))
	}
	for _, c := range p.lines {
		p.draw(&b, c, low, up)
	}
	b.WriteString("</svg>")
	return template.HTML(b.String()) //nolint:gosec // numbers, and text that was escaped
}

// axis draws the labels of the x axis.
func (p *plot) axis(b *strings.Builder) {
	for i, label := range p.labels {
		fmt.Fprintf(b, `<text class="mark" x="%.1f" y="%.0f" text-anchor="middle">%s</text>`, p.x(float64(i)), high-8, escape(label))
	}
	if p.labels != nil {
		return
	}
	unit, name := 1.0, "s"
	switch length := p.to - p.from; {
	case length > 4*3600:
		unit, name = 3600, "h"
	case length > 600:
		unit, name = 60, "min"
	}
	step := niceStep(max(p.to-p.from, 1)/unit/10) * unit
	for t := math.Ceil(p.from/step) * step; t <= p.to; t += step {
		fmt.Fprintf(b, `<text class="mark" x="%.1f" y="%.0f" text-anchor="middle">%g %s</text>`, p.x(t), high-8, math.Round(t/unit*1e3)/1e3+0, name) // +0 turns -0 into 0
	}
}

// bands shades the periods in which a node was down.
func (p *plot) bands(b *strings.Builder) {
	for i, f := range p.faults {
		end := f.Back
		if end == 0 {
			end = p.to
		}
		fmt.Fprintf(b, `<rect class="fault" x="%.1f" y="%.0f" width="%.1f" height="%.0f"><title>%s</title></rect>`,
			p.x(f.At), top, max(p.x(end)-p.x(f.At), 1), high-top-below, escape(f.Text))
		fmt.Fprintf(b, `<text class="fault" x="%.1f" y="%.0f">%d</text>`, p.x(f.At)+2, top+9, i+1)
	}
}

// draw writes a curve, interrupted where there is no value.
func (p *plot) draw(b *strings.Builder, c curve, low, up float64) {
	pen := false
	var path strings.Builder
	for i, v := range c.values {
		if math.IsNaN(v) {
			pen = false
			continue
		}
		command, dot := "L", ""
		if !pen {
			command, dot = "M", "h0" // draws a dot, so that an isolated value is visible
		}
		fmt.Fprintf(&path, "%s%.1f %.1f%s", command, p.x(c.at[i]), p.y(v, low, up), dot)
		pen = true
	}
	if path.Len() > 0 {
		fmt.Fprintf(b, `<path d="%s" stroke="%s"/>`, path.String(), c.colour)
	}
}

func open(b *strings.Builder, title string) {
	fmt.Fprintf(b, `<svg viewBox="0 0 %.0f %.0f" role="img" aria-label="%s">`, wide, high, escape(title))
	fmt.Fprintf(b, `<text class="title" x="%.0f" y="18">%s</text>`, left, escape(title))
}

func escape(s string) string { return template.HTMLEscapeString(s) }

// histogramSVG draws bars over a logarithmic axis of time.
func histogramSVG(title, colour string, bars []measure.Bar) template.HTML {
	if len(bars) == 0 {
		return ""
	}
	var b strings.Builder
	most, first, last := int64(1), bars[0].To, bars[len(bars)-1].To
	for _, x := range bars {
		most = max(most, x.Count)
	}
	low, up := math.Floor(math.Log10(max(first, 1000)))-0.1, math.Ceil(math.Log10(max(last, 10_000)))
	x := func(ns float64) float64 { return left + (math.Log10(ns)-low)/(up-low)*(wide-left-right) }
	open(&b, title)
	for exponent := math.Ceil(low); exponent <= up; exponent++ {
		at, anchor := x(math.Pow(10, exponent)), "middle"
		if exponent == up {
			anchor = "end"
		}
		fmt.Fprintf(&b, `<line class="grid" x1="%.1f" x2="%.1f" y1="%.0f" y2="%.0f"/>`, at, at, top, high-below)
		fmt.Fprintf(&b, `<text class="mark" x="%.1f" y="%.0f" text-anchor="%s">%s</text>`, at, high-8, anchor, escape(duration(math.Pow(10, exponent))))
	}
	for _, bar := range bars {
		to := max(bar.To, 1000)
		from := max(x(to/1.2589), left)
		tall := float64(bar.Count) / float64(most) * (high - top - below)
		fmt.Fprintf(&b, `<rect x="%.1f" y="%.1f" width="%.1f" height="%.1f" fill="%s"><title>up to %s: %d</title></rect>`,
			from, high-below-tall, max(x(to)-from-1, 1), tall, colour, escape(duration(bar.To)), bar.Count)
	}
	b.WriteString("</svg>")
	return template.HTML(b.String()) //nolint:gosec // numbers, and text that was escaped
}

// duration formats nanoseconds in the largest unit that fits.
func duration(ns float64) string {
	for _, u := range []struct {
		of   float64
		name string
	}{{1e9, "s"}, {1e6, "ms"}, {1e3, "µs"}} {
		if ns >= u.of*0.9995 {
			return trim(ns/u.of) + " " + u.name
		}
	}
	return trim(ns) + " ns"
}

func trim(v float64) string {
	switch {
	case v >= 100 || v == math.Trunc(v):
		return fmt.Sprintf("%.0f", v)
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.2f", v)
}

func size(b float64) string {
	if b >= 1<<30 {
		return trim(b/(1<<30)) + " GiB"
	}
	if b > 0 && b < 1<<20 {
		return trim(b/(1<<10)) + " KiB"
	}
	return trim(b/(1<<20)) + " MiB"
}

func growth(v float64) string { return fmt.Sprintf("%.1f %%/h", v) }

func number(v float64) string {
	switch {
	case v >= 1e6:
		return trim(v/1e6) + " M"
	case v >= 1e4:
		return trim(v/1e3) + " k"
	}
	return trim(v)
}
