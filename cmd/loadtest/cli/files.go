package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"rollcall/load/report"
	"rollcall/load/view"
)

// Files is where a test's results go.
type Files struct {
	Report string `default:"loadtest-{scenario}" help:"Files to write, without .html and .json; {scenario} is its name, with the number of a part. Empty: none."`
	JUnit  string `name:"junit" placeholder:"FILE" help:"JUnit XML to write, with a test case for each objective."`
}

// conclude prints and writes an outcome, and gives the error for its exit status. ended is
// why the test was broken off, or nil.
func (f *Files) conclude(out io.Writer, o *report.Outcome, ended error) error {
	view.Verdict(out, o)
	switch err := errors.Join(ended, f.write(out, o), writeFile(f.JUnit, o.WriteJUnit)); {
	case err != nil:
		return err
	case o.Result == report.Invalid:
		return errInvalid
	case o.Result == report.Broken:
		return errFailed
	}
	return nil
}

// failed tells CI of a test that has no outcome, so that it does not read an earlier one's file.
func (f *Files) failed(name string, err error) error {
	o := report.Outcome{Scenario: name, Invalid: []string{"The test was not carried out: " + err.Error()}}
	return errors.Join(err, writeFile(f.JUnit, o.WriteJUnit))
}

// write makes the page and the JSON.
func (f *Files) write(out io.Writer, o *report.Outcome) error {
	if f.Report == "" {
		return nil
	}
	name := o.Scenario
	if o.Part != nil {
		name += fmt.Sprintf("-part%d", o.Part.Number)
	}
	base := strings.ReplaceAll(f.Report, "{scenario}", filepath.Base(name)) // a merge has the name from a file
	if err := errors.Join(writeFile(base+".json", o.WriteJSON), writeFile(base+".html", o.WriteHTML)); err != nil {
		return err
	}
	_, err := fmt.Fprintf(out, "\n  %[1]s.html   %[1]s.json\n", base)
	return err
}

// writeFile makes a file and its directory; without a name it does nothing.
func writeFile(name string, write func(io.Writer) error) error {
	if name == "" {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(name), 0o777); err != nil {
		return err
	}
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	if err := errors.Join(write(f), f.Close()); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	return nil
}

// readOutcomes reads at least one test for each name: a file, a directory, or a pattern.
func readOutcomes(names ...string) (all []*report.Outcome, err error) {
	for _, name := range names {
		files := []string{name}
		if info, err := os.Stat(name); err != nil || info.IsDir() {
			if err == nil {
				name = filepath.Join(name, "*.json")
			}
			if files, _ = filepath.Glob(name); len(files) == 0 { // a bad pattern matches nothing
				return nil, fmt.Errorf("%s: no such file", name)
			}
		}
		for _, file := range files {
			o, err := report.Read(file)
			if err != nil {
				return nil, err
			}
			all = append(all, o)
		}
	}
	return all, nil
}
