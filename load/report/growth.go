package report

import (
	"fmt"
	"html/template"
	"io"
	"math"
	"strings"
)

// Sweep is the same test at several sizes.
type Sweep struct {
	Of       string // the name of the quantity that Sizes counts
	Sizes    []int
	Outcomes []*Outcome
}

// sweepMetrics lists the metrics that should stay constant as the size grows.
var sweepMetrics = []struct{ name, title string }{
	{"server.cpu_per_delivery", "CPU for a delivery"},
	{"received.p50", "From due to received, p50"},
	{"server.live_per_socket", "Heap and stacks for a connection"},
	{"server.memory_per_socket", "All resident memory over the connections"},
}

// Table returns the sweep as a Markdown table.
func (s *Sweep) Table() string {
	text := "| " + s.Of + " |"
	for _, size := range s.Sizes {
		text += " " + number(float64(size)) + " |"
	}
	text += "\n" + strings.Repeat("| --- ", len(s.Sizes)+1) + "|\n"
	for _, m := range sweepMetrics {
		text += "| " + m.title + " |"
		for _, o := range s.Outcomes {
			text += " " + show(o.Values, m.name) + " |"
		}
		text += "\n"
	}
	return text
}

func (s *Sweep) plot(metric, title string) template.HTML {
	p := plot{title: title, unit: func(v float64) string { return value(metric, v) }, from: -0.2, to: float64(len(s.Sizes)) - 0.8}
	c := curve{name: "by " + s.Of, colour: blue}
	for i, o := range s.Outcomes {
		v, ok := o.Values[metric]
		if !ok {
			v = math.NaN()
		}
		p.labels, c.at, c.values = append(p.labels, number(float64(s.Sizes[i]))), append(c.at, float64(i)), append(c.values, v)
	}
	p.lines = []curve{c}
	return p.svg()
}

// WriteSweeps writes an HTML page with the plots of the sweeps, styled like a test's report.
func WriteSweeps(w io.Writer, sweeps ...Sweep) error {
	head, _, _ := strings.Cut(strings.Replace(pageText, "{{.Scenario}}", "growth", 1), "</head>")
	body := ""
	for _, s := range sweeps {
		body += "<h2>More " + escape(s.Of) + "</h2>\n"
		for _, m := range sweepMetrics {
			body += string(s.plot(m.name, m.title)) + "\n"
		}
	}
	_, err := fmt.Fprintf(w, "%s</head>\n<body>\n<h1>Growth</h1>\n%s</body>\n</html>\n", head, body)
	return err
}
