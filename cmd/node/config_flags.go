package main

import (
	"context"
	"errors"
	"slices"
	"strings"
)

// checkCommand is the start of the arguments of config check.
var checkCommand = []string{"config", "check"}

// withOtherMistakes completes the error of a config check whose arguments cannot be parsed. The parser
// stops at the first mistake, so each flag is parsed alone, and the check runs with those that pass.
// The result keeps the exit status of first.
func withOtherMistakes(first error, args []string) error {
	var mistakes []error
	var dropped []string
	kept := slices.Clone(checkCommand)
	for _, flag := range splitFlags(args) {
		if _, err := newParser(&commands{}).Parse(slices.Concat(checkCommand, flag)); err != nil {
			name, _, _ := strings.Cut(flag[0], "=")
			mistakes, dropped = append(mistakes, err), append(dropped, name)
			continue
		}
		kept = append(kept, flag...)
	}
	var c commands
	if _, err := newParser(&c).Parse(kept); err != nil { // the arguments do not fit together
		return errors.Join(append(mistakes, err)...)
	}
	if len(mistakes) == 0 {
		return first
	}
	if _, err := c.Config.Check.verify(context.Background()); err != nil {
		for line := range strings.SplitSeq(err.Error(), "\n") {
			if !namesAny(line, dropped) { // such a line is about the flag's absence
				mistakes = append(mistakes, errors.New(plain(line)))
			}
		}
	}
	return errors.Join(mistakes...)
}

// splitFlags groups each flag with the word after it, which may be its value.
func splitFlags(args []string) (flags [][]string) {
	for len(args) > 0 {
		n := 1
		if len(args) > 1 && strings.HasPrefix(args[0], "-") && !strings.Contains(args[0], "=") && !strings.HasPrefix(args[1], "--") {
			n = 2
		}
		flags, args = append(flags, args[:n]), args[n:]
	}
	return flags
}

// namesAny reports whether one of the flags is a word of the line.
func namesAny(line string, flags []string) bool {
	return slices.ContainsFunc(strings.Fields(line), func(word string) bool { return slices.Contains(flags, strings.TrimRight(word, ":,")) })
}
