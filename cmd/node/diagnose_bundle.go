package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"rollcall/cmd/redact"
	"rollcall/cmd/serve"
	"rollcall/gateway"
	"rollcall/gateway/usage"
)

const explanationWarning = "explanation.json has one user's id, presence and history in the clear."

// bundle is what diagnose has gathered, and the files that it makes of it.
type bundle struct {
	nodes       []gateway.Diagnosis
	missing     []gateway.MissingNode
	top         *gateway.TopReport
	explanation []byte
	problems    []error

	aliases *redact.Aliases
	files   map[string]*bytes.Buffer
}

func (b *bundle) has(id string) bool {
	return slices.ContainsFunc(b.nodes, func(n gateway.Diagnosis) bool { return n.ID == id })
}

func (b *bundle) add(r gateway.DiagnosisReport) {
	for _, n := range r.Nodes {
		if !b.has(n.ID) {
			b.nodes = append(b.nodes, n)
		}
	}
	for _, m := range r.Missing {
		if !slices.Contains(b.missing, m) {
			b.missing = append(b.missing, m)
		}
	}
}

func (b *bundle) file(name string) *bytes.Buffer {
	b.files[name] = new(bytes.Buffer)
	return b.files[name]
}

func (b *bundle) write(out io.Writer) error {
	b.aliases, b.files = redact.New(), map[string]*bytes.Buffer{}
	if b.top != nil { // first, since it knows the kind of each id
		b.writeTop()
	}
	for i := range b.nodes {
		if err := b.writeNode(&b.nodes[i]); err != nil {
			b.problems = append(b.problems, err)
		}
	}
	if err := b.writeSummary(); err != nil {
		return err
	}
	packed := gzip.NewWriter(out)
	archive := tar.NewWriter(packed)
	for _, name := range slices.Sorted(maps.Keys(b.files)) {
		header := tar.Header{Name: "rollcall-diagnose/" + name, Mode: 0o600, Size: int64(b.files[name].Len()), ModTime: time.Now().Truncate(time.Second)}
		if err := archive.WriteHeader(&header); err != nil {
			return err
		}
		if _, err := b.files[name].WriteTo(archive); err != nil {
			return err
		}
	}
	return errors.Join(archive.Close(), packed.Close())
}

func (b *bundle) writeTop() {
	singular := [...]string{usage.Users: "user", usage.Tenants: "tenant", usage.Applications: "application", usage.Addresses: "address"}
	for kind, name := range usage.Kinds {
		rows := b.top.Tables[name].Rows
		for i, r := range rows {
			b.aliases.Same(r.Name, r.ID)
			rows[i] = usage.Row{ID: b.aliases.ID(singular[kind], r.ID), Counts: r.Counts}
		}
	}
	b.file("top.txt").WriteString(b.aliases.Text(drawTop(b.top)))
}

func (b *bundle) writeSummary() error {
	var nodes strings.Builder
	for _, n := range b.nodes {
		fmt.Fprintf(&nodes, "%s at %s: %s\n", memberLabel(n.Name, n.ID), n.Time.Format(time.RFC3339Nano), n.Program)
		for _, p := range n.Problems {
			fmt.Fprintln(&nodes, " ", p)
		}
	}
	printMissing(&nodes, b.missing)
	for _, err := range b.problems {
		fmt.Fprintln(&nodes, err)
	}
	w := b.file("summary.txt")
	fmt.Fprintf(w, "Written by %s.\nIds, IP addresses and quoted texts are replaced, alike in all files.\n\n", serve.Build())
	for line := range strings.Lines(nodes.String()) {
		w.WriteString(b.aliases.Text(line))
	}
	if b.explanation == nil {
		return nil
	}
	var of struct{ User string }
	if err := json.Unmarshal(b.explanation, &of); err != nil {
		return fmt.Errorf("the explanation: %w", err)
	}
	fmt.Fprintf(w, "\n%s The other files call that user %s.\n", explanationWarning, b.aliases.ID("user", of.User))
	return json.Indent(b.file("explanation.json"), b.explanation, "", "  ")
}

func (b *bundle) writeNode(n *gateway.Diagnosis) error {
	dir := url.QueryEscape(n.Name+"-"+n.ID) + "/"
	b.file(dir + "metrics.txt").WriteString(n.Metrics) // no label is of a client
	for name, profile := range n.Profiles {
		b.file(dir + url.QueryEscape(name) + ".pprof").Write(profile)
	}
	for i, s := range n.Settings {
		n.Settings[i].Value = redact.Strings(s.Value, s.Name, b.replace)
	}
	return errors.Join(showSettings(b.file(dir+"settings.yaml"), n.Settings), b.writeCluster(dir, n), b.writeLog(dir, n.Log))
}

// replace is for settings and the cluster's report.
func (b *bundle) replace(field, s string) string {
	switch field {
	case "tenant", "grant", "service-account": // a condition may name a person
		return b.aliases.Of(field, s)
	case "handles": // a bitmap, which may look like an id
		return s
	}
	return b.aliases.Text(s)
}

func (b *bundle) writeCluster(dir string, n *gateway.Diagnosis) error {
	var tree any
	var view gateway.ClusterReport
	if err := recode(n.Cluster, &tree); err != nil {
		return err
	}
	if err := recode(redact.Strings(tree, "", b.replace), &view); err != nil {
		return err
	}
	drawMembers(b.file(dir+"members.txt"), &view, n.Time)
	drawShards(b.file(dir+"shards.txt"), &view, n.Time)
	e := json.NewEncoder(b.file(dir + "cluster.json"))
	e.SetIndent("", "  ")
	return e.Encode(view)
}

func (b *bundle) writeLog(dir string, log []json.RawMessage) error {
	var lines []map[string]any
	if err := recode(log, &lines); err != nil {
		return err
	}
	e := json.NewEncoder(b.file(dir + "log.jsonl"))
	e.SetEscapeHTML(false)
	for _, line := range lines {
		b.aliases.Line(line)
		if err := e.Encode(line); err != nil {
			return err
		}
	}
	return nil
}

// recode converts by way of JSON, without rounding numbers.
func recode(from, to any) error {
	text, err := json.Marshal(from)
	if err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	return d.Decode(to)
}
