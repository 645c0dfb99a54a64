package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf16"
)

// jsonLine returns a JSON text as the one line that --json prints. Characters that a terminal could
// act on are escaped, because JSON itself escapes only those below U+0020.
func jsonLine(text []byte) (string, error) {
	var compact bytes.Buffer
	if err := json.Compact(&compact, text); err != nil {
		return "", fmt.Errorf("the answer is not JSON: %w", err)
	}
	var line strings.Builder
	for _, r := range compact.String() {
		if unicode.IsPrint(r) {
			line.WriteRune(r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			fmt.Fprintf(&line, `\u%04x`, unit)
		}
	}
	return line.String() + "\n", nil
}

// writeJSON prints a value for --json.
func writeJSON(out io.Writer, value any) error {
	text, err := json.Marshal(value)
	if err != nil {
		return err
	}
	line, err := jsonLine(text)
	if err != nil {
		return err
	}
	_, err = io.WriteString(out, line)
	return err
}

// writeResult prints a command's result: the value with --json, and otherwise the lines.
func writeResult(out io.Writer, asJSON bool, value any, lines ...string) error {
	if asJSON {
		return writeJSON(out, value)
	}
	for _, line := range lines {
		if _, err := fmt.Fprintln(out, plain(line)); err != nil {
			return err
		}
	}
	return nil
}

// writeWarnings marks the lines as explain does.
func writeWarnings(w io.Writer, warnings []string) {
	for _, warning := range warnings {
		writeLine(w, "! %s", warning)
	}
}

// warnOfFlag says that a flag has no effect. It is not an error, because earlier releases accept the flag.
func warnOfFlag(stderr io.Writer, flag, when string) {
	writeLine(stderr, "! %s has no effect %s.", flag, when)
}

// plainLines is plain for a text whose line breaks stay.
func plainLines(text string) string {
	lines := strings.Split(text, "\n")
	for i := range lines {
		lines[i] = plain(lines[i])
	}
	return strings.Join(lines, "\n")
}
