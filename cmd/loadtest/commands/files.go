package commands

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"rollcall/load/report"
)

// Files holds the flags that name a test's report files.
type Files struct {
	Report string `default:"loadtest-{scenario}" help:"Files to write, without .html and .json; {scenario} is its name, with the number of a part. Empty: none."`
	JUnit  string `name:"junit" placeholder:"FILE" help:"JUnit XML to write, with a test case for each objective."`
}

// defaultReport is the default of Files.Report.
const defaultReport = "loadtest-{scenario}"

// check returns an error if a file cannot be written, so that no test is run in vain. It changes no existing file.
func (f *Files) check(scenario string, part int) error {
	if f.JUnit != "" {
		if err := checkWritable(f.JUnit); err != nil {
			return fmt.Errorf("--junit: %w", err)
		}
	}
	if f.Report == "" {
		return nil
	}
	base := baseOf(f.Report, scenario, part)
	if err := cmp.Or(checkWritable(base+".json"), checkWritable(base+".html")); err != nil {
		return fmt.Errorf("--report: %w", err)
	}
	return nil
}

// checkWritable opens a file if it exists, and otherwise writes a block to it and removes it again.
func checkWritable(name string) error {
	if file, err := os.OpenFile(name, os.O_WRONLY, 0); err == nil {
		return file.Close()
	} else if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	err := writeFile(name, func(w io.Writer) error {
		_, err := w.Write(make([]byte, 4096))
		return err
	})
	_ = os.Remove(name) // it may not have been created
	return err
}

// baseOf returns the report files' name without its extension. part is 0 for a whole test.
func baseOf(pattern, scenario string, part int) string {
	if part > 0 {
		scenario += fmt.Sprintf("-part%d", part)
	}
	return strings.ReplaceAll(pattern, "{scenario}", filepath.Base(scenario)) // use only the base name, because in a merge the scenario's name comes from a file
}

// conclude prints the verdict, writes the report files, and returns the error that decides the exit status. ended is
// the error that aborted the test, or nil.
func (f *Files) conclude(out io.Writer, o *report.Outcome, ended error) error {
	makePlain(o)
	printVerdict(out, o)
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
	makePlain(&o)
	return errors.Join(err, writeFile(f.JUnit, o.WriteJUnit))
}

// write writes the report files. If that fails, it saves them in a temporary directory, and still returns the error.
func (f *Files) write(out io.Writer, o *report.Outcome) error {
	if f.Report == "" {
		return nil
	}
	part := 0
	if o.Part != nil {
		part = o.Part.Number
	}
	save := func(base string) error {
		if err := cmp.Or(writeFile(base+".json", o.WriteJSON), writeFile(base+".html", o.WriteHTML)); err != nil {
			return err
		}
		_, _ = fmt.Fprintf(out, "\n  %[1]s.html   %[1]s.json\n", base) // the terminal may be gone
		return nil
	}
	err := save(baseOf(f.Report, o.Scenario, part))
	if err == nil {
		return nil
	}
	dir, failed := os.MkdirTemp("", "rollcall-report-")
	if failed == nil {
		failed = save(filepath.Join(dir, baseOf(defaultReport, o.Scenario, part)))
	}
	if failed != nil {
		return errors.Join(err, failed)
	}
	return fmt.Errorf("%w; the report is in %s instead", err, dir)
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
			makePlain(o)
			all = append(all, o)
		}
	}
	return all, nil
}
