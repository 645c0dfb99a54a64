package sizing

import (
	"errors"
	"fmt"
	"strings"
)

const (
	mib = 1 << 20
	gib = 1 << 30
)

// Sizes are the numbers of nodes to test. The model is fitted to the first three and checked against the last.
var Sizes = [...]int{1, 3, 6, 9}

// Tables fits the model to tests of the Sizes and returns its tables in Markdown. device is the CPUs of an idle
// connection.
func Tables(tests [len(Sizes)]Test, device float64) (string, error) {
	m := Fit(tests[0], tests[1], tests[2], device)
	if m.Copy < 0 || m.Gateway < 0 || m.PersonMemory <= 0 {
		return "", errors.New("the tests give a negative cost, so other work disturbed them: measure again on an idle machine, or with more --runs")
	}
	var b strings.Builder
	m.writeTests(&b, tests[:])
	m.writeTerms(&b)
	m.writePlans(&b)
	m.writeLargeClusters(&b)
	return b.String(), nil
}

func (m Model) writeTests(b *strings.Builder, tests []Test) {
	b.WriteString("**Measured**, beside the model. CPU is that of all nodes for one delivery, and in brackets a multiple of one node's.\n\n")
	fmt.Fprintf(b, "| nodes | CPU, %d publishes/s | model | CPU, %d in flight | resident memory | model |\n|---|---|---|---|---|---|\n", Rate, InFlight)
	cost := func(seconds, single float64) string {
		if seconds == 0 {
			return ""
		}
		return fmt.Sprintf("%.0f µs (%.1f)", seconds/Watchers*1e6, seconds/single)
	}
	for i, t := range tests {
		model := "fitted"
		if predicted := m.PerPublish(t.Nodes); i == len(tests)-1 {
			model = fmt.Sprintf("predicts %.0f µs, %+.0f %%", predicted/Watchers*1e6, (predicted/t.Ordinary-1)*100)
		}
		fmt.Fprintf(b, "| %d | %s | %s | %s | %.0f MiB | %.0f MiB |\n", t.Nodes, cost(t.Ordinary, tests[0].Ordinary), model,
			cost(t.Saturated, tests[0].Saturated), t.Memory/mib, m.Memory(t.Nodes, People)/mib)
	}
}

func (m Model) writeTerms(b *strings.Builder) {
	b.WriteString("\n**Fitted** terms:\n\n| | |\n|---|---|\n")
	fmt.Fprintf(b, "| CPU for a publish and its %d deliveries on one node | %.2f ms |\n", Watchers, m.Publish*1e3)
	fmt.Fprintf(b, "| more for the second copy, and again for the third | %.2f ms |\n", m.Copy*1e3)
	fmt.Fprintf(b, "| more for each other node with a watcher | %.2f ms |\n", m.Gateway*1e3)
	fmt.Fprintf(b, "| CPU of an idle connection (measured by `idle`, times 4 for the pings of an SDK) | %.1f µs a second |\n", m.Device*1e6)
	fmt.Fprintf(b, "| memory of a node | %.0f MiB |\n| memory of a connected person | %.0f KiB |\n", m.NodeMemory/mib, m.PersonMemory/1024)
}

func (m Model) writePlans(b *strings.Builder) {
	b.WriteString("\n**Computed**: what people need.\n\n")
	b.WriteString("| people | publishes/s | clusters | nodes in each | size of a node | in use on a node | connections of a node |\n|---|---|---|---|---|---|---|\n")
	for _, people := range []int{10_000, 100_000, 1_000_000, 100_000_000} {
		p := m.plan(people)
		each := people / p.clusters / p.nodes
		fmt.Fprintf(b, "| %s | %s | %d | %d | %d CPUs, %d GiB | %.1f CPUs, %.1f GiB | %s |\n", grouped(people), grouped(people*changesPerHour/3600),
			p.clusters, p.nodes, p.cpus, p.cpus*(bytesPerCPU/gib), float64(each)*m.perPerson(p.nodes), m.Memory(1, each)/gib, grouped(each))
	}
}

func (m Model) writeLargeClusters(b *strings.Builder) {
	const cpus = 16
	fmt.Fprintf(b, "\n**Computed**: one cluster of nodes with %d CPUs.\n\n", cpus)
	b.WriteString("| nodes | CPU for a publish | people | people for each node | connections between nodes |\n|---|---|---|---|---|\n")
	for _, nodes := range []int{3, 6, 9, 16, 32, 64} {
		people := m.capacity(nodes, cpus)
		fmt.Fprintf(b, "| %d | %.1f ms | %s | %s | %s |\n", nodes, m.PerPublish(nodes)*1e3,
			grouped(people/10_000*10_000), grouped(people/nodes/1000*1000), grouped(nodes*(nodes-1)))
	}
}

// grouped writes a number with commas between its thousands.
func grouped(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", grouped(n/1000), n%1000)
}
