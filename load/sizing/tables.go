package sizing

import (
	"fmt"
	"slices"
	"strings"
)

const (
	mib = 1 << 20
	gib = 1 << 30
)

// Tables returns the tests, the model's terms and what each number of people needs, in Markdown.
func (m *Model) Tables(people []int) string {
	var b strings.Builder
	m.writeTests(&b)
	m.writeTerms(&b)
	if m.busy.Gateways > 0 {
		m.writePlans(&b, people)
	} else {
		m.writePredictions(&b, people)
	}
	m.writeReach(&b, people)
	return b.String()
}

func table(b *strings.Builder, title string, columns ...string) {
	fmt.Fprintf(b, "\n%s\n\n", title)
	row(b, columns...)
	b.WriteString(strings.Repeat("|---", len(columns)) + "|\n")
}

func row(b *strings.Builder, cells ...string) { fmt.Fprintf(b, "| %s |\n", strings.Join(cells, " | ")) }

// roles returns the titles of the columns that have a value for each role.
func (m *Model) roles() []string {
	if m.busy.Gateways == 0 {
		return []string{"all nodes"}
	}
	return []string{"storing nodes", "gateways"}
}

// byRole returns the cells of those columns.
func (m *Model) byRole(c Cost, format func(Use) string) []string {
	return []string{format(c.Stores), format(c.Gateways)}[:len(m.roles())]
}

func (m *Model) writeTests(b *strings.Builder) {
	nodes := "nodes"
	if m.busy.Gateways > 0 {
		nodes = "storing nodes + gateways"
	}
	table(b, "**Measured**, for all nodes of a role together.", append([]string{nodes, "people", "they act"}, m.roles()...)...)
	for _, t := range Tests(m.busy) {
		pace := fmt.Sprintf("%g times as often", t.Pace)
		switch t.Pace {
		case 0:
			pace = "never"
		case 1:
			pace = "as described"
		}
		row(b, append([]string{t.Shape.String(), grouped(t.People), pace}, m.byRole(m.costs[t], inUse)...)...)
	}
}

func (m *Model) writeTerms(b *strings.Builder) {
	ofNode := func(u Use) string { return fmt.Sprintf("%.0f ms, %s", u[cpu]*1e3, size(u[memory])) }
	ofPerson := func(u Use) string { return fmt.Sprintf("%.1f µs, %.1f KiB", u[cpu]*1e6, u[memory]/1024) }
	term := func(name string, c Cost, format func(Use) string) {
		row(b, append([]string{name}, m.byRole(c, format)...)...)
	}

	table(b, "**Fitted**: CPU time in a second, and memory.", append([]string{"for"}, m.roles()...)...)
	term("a node", Cost{m.stores.node, m.gateways.node}, ofNode)
	term("a person who does nothing", Cost{m.stores.holding, m.gateways.holding}, ofPerson)
	term("what a person does", Cost{m.stores.acting, m.gateways.acting}, ofPerson)
	if m.busy.Gateways > 0 {
		term("a person, more for each gateway but the first", Cost{m.stores.gateway, m.gateways.gateway}, ofPerson)
	}
}

var useColumns = []string{"in use", "connections", "disk writes", "from other nodes", "to clients, from clients"}

func useCells(u Use) []string {
	return []string{inUse(u), grouped(int(u[connections]/100+0.5) * 100), rate(u[written]), rate(u[fromNodes]), rate(u[toClients]) + ", " + rate(u[fromClients])}
}

func (m *Model) writePlans(b *strings.Builder, people []int) {
	table(b, "**Computed**: the machines, and the use of each.", append([]string{"people", "machines", "size"}, useColumns...)...)
	for _, n := range people {
		p, ok := m.split(n)
		if !ok {
			row(b, grouped(n), "no node is large enough")
			continue
		}
		writeMachines(b, grouped(n), p.clusters, "%s storing nodes", p.stores)
		writeMachines(b, "", p.clusters, "and %s gateways", p.gateways)
		if both, ok := m.combined(n); ok {
			writeMachines(b, "", both.clusters, "or only %s with both roles", both.stores)
		}
	}
}

func writeMachines(b *strings.Builder, people string, clusters int, what string, ms machines) {
	count := fmt.Sprint(ms.count)
	if clusters > 1 {
		count = fmt.Sprintf("%d clusters of %d", clusters, ms.count)
	}
	cells := []string{people, fmt.Sprintf(what, count), fmt.Sprintf("%d CPUs, %.0f GiB", ms.cpus, ms.memory/gib)}
	row(b, append(cells, useCells(ms.use)...)...)
}

func (m *Model) writePredictions(b *strings.Builder, people []int) {
	table(b, "**Computed**, for all nodes together.", append([]string{"people"}, useColumns...)...)
	for _, n := range people {
		row(b, append([]string{grouped(n)}, useCells(m.cost(m.busy.Shape, float64(n)).total())...)...)
	}
}

// writeReach gives the totals, and says how far they are from the tests.
func (m *Model) writeReach(b *strings.Builder, people []int) {
	table(b, "**In all**, and how far that is extrapolated from the busy test.", "people", "machines", "CPUs in use", "by single runs",
		"times its people", "times its actions", "times the CPU of its busiest node")
	measured := m.costs[m.busy]
	busiest := max(measured.Stores[cpu]/float64(m.busy.Stores), measured.Gateways[cpu]/float64(max(m.busy.Gateways, 1)))
	for _, n := range people {
		p, ok := m.chosen(n)
		if !ok {
			continue // the table of machines says so
		}
		node := max(p.stores.use[cpu], p.gateways.use[cpu])
		row(b, grouped(n), purchase(p), figure(m.cpusInUse(p, n)), m.spread(p, n),
			figure(float64(n)/float64(m.busy.People)), figure(float64(n)/m.busy.activity()), figure(node/busiest))
	}
}

// purchase writes the number of a plan's machines, and their total size if it has chosen one.
func purchase(p plan) string {
	count := p.clusters * (p.stores.count + p.gateways.count)
	cpus := p.clusters * (p.stores.count*p.stores.cpus + p.gateways.count*p.gateways.cpus)
	bytes := float64(p.clusters) * (float64(p.stores.count)*p.stores.memory + float64(p.gateways.count)*p.gateways.memory)
	if cpus == 0 {
		return grouped(count)
	}
	return fmt.Sprintf("%s with %s CPUs and %s GiB", grouped(count), grouped(cpus), grouped(int(bytes/gib)))
}

// spread writes the range of the CPUs that a plan uses according to the single runs.
func (m *Model) spread(p plan, people int) string {
	if len(m.runs) < 2 {
		return "unknown with one run"
	}
	var cpus []float64
	for _, run := range m.runs {
		cpus = append(cpus, run.cpusInUse(p, people))
	}
	return figure(slices.Min(cpus)) + " to " + figure(slices.Max(cpus))
}

// Verdict returns a sentence that compares a test with what the model has predicted for it.
func (m *Model) Verdict(t Test, measured Cost) string {
	is, predicted := measured.total(), m.cost(t.Shape, float64(t.People)).total()
	off := func(r resource) float64 { return 100 * (predicted[r]/is[r] - 1) }
	return fmt.Sprintf("**Checked**: %s people have used %s. The model has predicted %s, which is off by %+.0f %% and %+.0f %%.\n",
		grouped(t.People), inUse(is), inUse(predicted), off(cpu), off(memory))
}

func inUse(u Use) string { return fmt.Sprintf("%s CPUs, %s", figure(u[cpu]), size(u[memory])) }

// figure writes a number with two or three significant digits.
func figure(x float64) string {
	switch {
	case x < 1:
		return fmt.Sprintf("%.2f", x)
	case x < 10:
		return fmt.Sprintf("%.1f", x)
	}
	return grouped(int(x + 0.5))
}

func size(bytes float64) string {
	if bytes < gib {
		return fmt.Sprintf("%.0f MiB", bytes/mib)
	}
	return figure(bytes/gib) + " GiB"
}

// rate writes bytes a second. It writes a dash for none, which is also what a system other than Linux reports.
func rate(bytes float64) string {
	switch {
	case bytes == 0:
		return "-"
	case bytes < mib:
		return fmt.Sprintf("%.0f KiB/s", bytes/1024)
	}
	return figure(bytes/mib) + " MiB/s"
}

// grouped writes a number with commas between its thousands.
func grouped(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", grouped(n/1000), n%1000)
}
