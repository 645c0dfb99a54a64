package report

import (
	"encoding/xml"
	"fmt"
	"io"
	"strings"
)

type junitSuite struct {
	Name     string      `xml:"name,attr"`
	Tests    int         `xml:"tests,attr"`
	Failures int         `xml:"failures,attr"`
	Errors   int         `xml:"errors,attr"`
	Skipped  int         `xml:"skipped,attr"`
	Time     string      `xml:"time,attr"`
	Cases    []junitCase `xml:"testcase"`
	Out      string      `xml:"system-out,omitempty"`
}

type junitCase struct {
	Name    string        `xml:"name,attr"`
	Class   string        `xml:"classname,attr"`
	Failure *junitMessage `xml:"failure"`
	Error   *junitMessage `xml:"error"`
	Skipped *junitMessage `xml:"skipped"`
	Out     string        `xml:"system-out,omitempty"`
}

type junitMessage struct {
	Message string `xml:"message,attr"`
}

// WriteJUnit writes JUnit XML with one test case for the run's validity and one per objective. The objectives of an
// invalid run are marked as skipped.
func (o *Outcome) WriteJUnit(w io.Writer) error {
	name := "loadtest." + o.Scenario
	s := junitSuite{
		Name: name, Tests: 1 + len(o.Verdicts), Time: fmt.Sprintf("%.3f", o.Load),
		Cases: []junitCase{{Name: "the run is valid", Class: name, Out: o.Limit()}}, Out: strings.Join(o.Notes, "\n"),
	}
	if len(o.Invalid) > 0 {
		s.Errors, s.Cases[0].Error = 1, &junitMessage{strings.Join(o.Invalid, " ")}
	}
	for _, v := range o.Verdicts {
		c := junitCase{Name: v.Objective, Class: name, Out: v.measured()}
		switch {
		case s.Errors > 0:
			s.Skipped++
			c.Skipped = &junitMessage{"the run is not valid"}
		case !v.Held:
			s.Failures++
			c.Failure = &junitMessage{v.Objective + " does not hold: " + v.measured()}
		}
		s.Cases = append(s.Cases, c)
	}
	text, err := xml.MarshalIndent(struct {
		XMLName xml.Name   `xml:"testsuites"`
		Suite   junitSuite `xml:"testsuite"`
	}{Suite: s}, "", " ")
	if err == nil {
		_, err = fmt.Fprintf(w, "%s%s\n", xml.Header, text)
	}
	return err
}
