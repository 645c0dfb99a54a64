// Command conformance judges a client of Rollcall by the rules of docs/ten-rules.md. It starts real nodes, drives the
// client through lines on its standard input, and plays faults between the two. README.md describes the lines.
//
// It judges what the client shows and what others see of its device. It never reads a frame, so a client may follow the
// rules in any way that the protocol allows.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"text/tabwriter"
	"time"
)

// errBroken means that the client has failed a story. Any other error means that the suite could not judge it.
var errBroken = errors.New("the client does not conform")

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Args[1:], os.Stdout)
	stop()
	switch {
	case err == nil, errors.Is(err, flag.ErrHelp):
	case errors.Is(err, errBroken):
		os.Exit(1)
	default:
		fmt.Fprintln(os.Stderr, "conformance:", err)
		os.Exit(2)
	}
}

// options say how a client is judged.
type options struct {
	command []string // starts the client's driver
	stories []story
	need    []string // the optional parts that the client must have
	verbose bool
}

func run(ctx context.Context, args []string, out io.Writer) error {
	flags := flag.NewFlagSet("conformance", flag.ContinueOnError)
	flags.Usage = func() {
		_, _ = fmt.Fprintln(flags.Output(), "usage: go run ./test/conformance [FLAGS] -- DRIVER [ARGUMENTS]")
		flags.PrintDefaults()
	}
	list := flags.Bool("list", false, "list the stories, and play none")
	pattern := flags.String("run", "", "play only the stories whose names match this `regexp`")
	need := flags.String("need", "", "fail if the client lacks one of these optional `parts`, such as quiet,rooms")
	program := flags.String("node", "", "the `path` of the program rollcall; by default it is built from this clone")
	verbose := flags.Bool("v", false, "print the timeline of every story")
	if err := flags.Parse(args); err != nil {
		return err
	}
	chosen, err := choose(*pattern)
	if err != nil {
		return err
	}
	if *list {
		return printStories(out, chosen)
	}
	o := options{command: flags.Args(), stories: chosen, verbose: *verbose}
	for part := range strings.FieldsFuncSeq(*need, func(r rune) bool { return r == ',' }) {
		if !slices.Contains(optionalParts, part) {
			return fmt.Errorf("-need: %q is none of %s", part, strings.Join(optionalParts, ", "))
		}
		o.need = append(o.need, part)
	}
	if len(o.command) == 0 {
		return errors.New("name the command that starts your client's driver, as in: go run ./test/conformance -- ./my-client")
	}
	if _, err := exec.LookPath(o.command[0]); err != nil {
		return err
	}
	c, err := startCluster(ctx, *program)
	if err != nil {
		return err
	}
	err = judge(ctx, c, o, out)
	return errors.Join(err, c.close())
}

func choose(pattern string) ([]story, error) {
	names, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("-run: %w", err)
	}
	chosen := slices.DeleteFunc(slices.Clone(stories), func(s story) bool { return !names.MatchString(s.name) })
	if len(chosen) == 0 {
		return nil, fmt.Errorf("-run: no story matches %q; -list names them", pattern)
	}
	return chosen, nil
}

func printStories(out io.Writer, chosen []story) error {
	table := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	for _, s := range chosen {
		_, _ = fmt.Fprintf(table, "%s\t%s\n", s.name, s.about) // Flush returns the error
	}
	return table.Flush()
}

// judge plays the stories side by side, and prints each result when it is known.
func judge(ctx context.Context, c *cluster, o options, out io.Writer) error {
	results := make(chan result)
	var playing sync.WaitGroup
	for _, s := range o.stories {
		playing.Go(func() { results <- play(ctx, c, s, o) })
	}
	defer playing.Wait()

	counts := map[verdict]int{}
	for range o.stories {
		r := <-results
		counts[r.verdict]++
		if ctx.Err() == nil {
			_, _ = io.WriteString(out, r.report(o)) // the exit code has the verdict too
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	_, _ = fmt.Fprintf(out, "\n%d passed, %d failed, %d not offered by the client\n", counts[passed], counts[failed], counts[notOffered])
	switch {
	case counts[spoiled] > 0:
		return fmt.Errorf("%d of the stories could not be played", counts[spoiled])
	case counts[failed] > 0:
		return errBroken
	}
	return nil
}

type verdict string

const (
	passed     verdict = "ok"
	failed     verdict = "FAIL"
	notOffered verdict = "--"    // the story is about an optional part that the client lacks
	spoiled    verdict = "ERROR" // a step of the suite itself has failed
)

type result struct {
	story    story
	verdict  verdict
	took     time.Duration
	broken   rule // only if the client has failed
	expected string
	seen     string // also the cause of a spoiled story
	timeline []string
}

// shownLines is how much of a failed story's timeline is printed without -v.
const shownLines = 25

func (r *result) report(o options) string {
	text := fmt.Sprintf("%-5s %-20s %3.0f s  %s\n", r.verdict, r.story.name, r.took.Seconds(), r.story.about)
	var details []string
	switch r.verdict {
	case failed:
		details = []string{"broken:   " + r.broken.String(), "expected: " + r.expected, "seen:     " + r.seen}
	case spoiled:
		details = []string{"the suite could not go on: " + r.seen}
	case passed, notOffered:
		if !o.verbose {
			return text
		}
	}
	timeline := r.timeline
	if len(details) > 0 && !o.verbose {
		details = append(details, fmt.Sprintf("repeat:   go run ./test/conformance -v -run '^%s$' -- %s", r.story.name, shellWords(o.command)))
		timeline = timeline[max(0, len(timeline)-shownLines):]
	}
	for _, line := range slices.Concat(details, timeline) {
		text += "      " + line + "\n"
	}
	return text
}

var plainWord = regexp.MustCompile(`^[\w./:=@,+-]+$`)

func shellWords(words []string) string {
	quoted := slices.Clone(words)
	for i, word := range words {
		if !plainWord.MatchString(word) {
			quoted[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(quoted, " ")
}
