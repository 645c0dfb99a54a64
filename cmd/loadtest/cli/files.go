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

// Files holds the flags that name a test's report files.
type Files struct {
	Report string `default:"loadtest-{scenario}" help:"Files to write, without .html and .json; {scenario} is its name, with the number of a part. Empty: none."`
	JUnit  string `name:"junit" placeholder:"FILE" help:"JUnit XML to write, with a test case for each objective."`
}

// conclude prints the verdict, writes the report files, and returns the error that decides the exit status. ended is
// the error that aborted the test, or nil.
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

// failed writes a JUnit file for a test that could not run, so that CI does not read the file of an earlier test. It
// returns err.
func (f *Files) failed(name string, err error) error {
	o := report.Outcome{Scenario: name, Invalid: []string{"The test was not carried out: " + err.Error()}}
	return errors.Join(err, writeFile(f.JUnit, o.WriteJUnit))
}

func (f *Files) write(out io.Writer, o *report.Outcome) error {
	if f.Report == "" {
		return nil
	}
	name := o.Scenario
	if o.Part != nil {
		name += fmt.Sprintf("-part%d", o.Part.Number)
	}
	base := strings.ReplaceAll(f.Report, "{scenario}", filepath.Base(name)) // use only the base name, because in a merge the scenario's name comes from a file
	if err := errors.Join(writeFile(base+".json", o.WriteJSON), writeFile(base+".html", o.WriteHTML)); err != nil {
		return err
	}
	_, err := fmt.Fprintf(out, "\n  %[1]s.html   %[1]s.json\n", base)
	return err
}

// writeFile creates a file and its directory, and fills it with write. It does nothing if name is empty.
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

// readOutcomes reads the reports in each named file, directory or glob pattern. Each name must match at least one file.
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
