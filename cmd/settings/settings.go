// Package settings fills a struct of kong flags from a YAML file, the environment and the command
// line, and remembers where each value comes from.
//
//	default < file < ROLLCALL_... < flag
//
// It owns the names' spelling and this order: a later source replaces an earlier one's value whole,
// also a list. It never knows what a setting means, so a new flag needs no line here.
package settings

import (
	"errors"
	"fmt"
	"net/url"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"rollcall/cmd/internal/flagtypes"
	"rollcall/cmd/internal/mangled"
)

// FileFlag is the flag that names the file.
const FileFlag = "config"

// Sources that are neither a line of the file nor a variable.
const (
	Default     = "default"
	CommandLine = "command line"
)

// Setting is one flag with its value.
type Setting struct {
	Name   string
	Group  string // of the flag in the help
	Value  any
	Source string // Default, CommandLine, FILE:LINE, or a variable's name
	Blank  string // the source that names the setting and leaves it empty, if no other gives it a value
	Passed string // an empty variable that was passed over for the file's value

	failed bool // its source has a mistake, so Value is the default
}

// Settings are all flags of a struct, in its order.
type Settings []Setting

// Input is what a process was started with.
type Input struct {
	Flags   map[string]any // by name, as Given returns them
	Environ []string
}

// Given returns the flags that are on the command line.
func Given(k *kong.Context) map[string]any {
	given := map[string]any{}
	for _, p := range k.Path {
		if p.Flag != nil {
			given[p.Flag.Name] = k.Value(p).Interface()
		}
	}
	return given
}

// entry is a value as the file or the environment writes it.
type entry struct {
	source string
	texts  []string // one, unless the flag is a list
	blank  bool     // no value was written, which differs from the empty text "" and the empty list []
	exact  bool     // tagged !!str: the text is meant as it is, however it looks
	failed bool     // the mistake is reported already
}

// Load fills target, a pointer to a struct of flags. The error joins every mistake; a setting with a
// mistake has its default.
func Load(target any, in Input) (Settings, error) {
	k, err := kong.New(target, kong.NoDefaultHelp(), flagtypes.Option())
	if err != nil {
		return nil, err
	}
	flags := k.Model.Flags
	variables := readEnviron(in.Environ, flags)
	path, given := in.Flags[FileFlag].(string)
	if e := variables[FileFlag]; len(e.texts) > 0 && !given {
		path = e.texts[0]
	}
	lines, err := readFile(path, flags)
	unread := err != nil && lines == nil
	mistakes := []error{err}
	var all Settings
	for _, f := range flags {
		f.Active = true // or kong does not look for files
		s := Setting{Name: f.Name, Group: f.Tag.Group, Source: Default}
		if err := s.fill(f, in.Flags[f.Name], variables[f.Name], lines[f.Name]); err != nil {
			mistakes = append(mistakes, fmt.Errorf("%s: %s: %w", s.Source, f.Name, err))
			s.failed = true
		}
		if s.failed = s.failed || unread && s.Source == Default; s.failed || s.Source == Default {
			mistakes = append(mistakes, f.Reset())
		}
		s.Value = f.Target.Interface()
		all = append(all, s)
	}
	return all, errors.Join(mistakes...)
}

// fill applies the command line's value, or else the first entry that has one.
func (s *Setting) fill(f *kong.Flag, given any, entries ...entry) error {
	if given != nil {
		s.Source = CommandLine
		return s.apply(f, given)
	}
	blank := ""
	for _, e := range entries {
		if e.blank {
			blank = e.source
		} else if e.source != "" {
			s.Source, s.Passed, s.failed = e.source, blank, e.failed
			return set(f, e)
		}
	}
	s.Blank = blank
	return nil
}

// apply takes a value that kong has read from the command line.
func (s *Setting) apply(f *kong.Flag, given any) error {
	var texts []string
	switch v := given.(type) {
	case string:
		texts = []string{v}
	case []string:
		for _, item := range v {
			if item = strings.TrimSpace(item); item != "" {
				texts = append(texts, item)
			}
		}
		if given = texts; len(texts) == 0 {
			s.Blank = CommandLine
		}
	}
	if given == "" && !f.HasDefault { // an empty text is the way to turn a default off
		s.Blank = CommandLine
	}
	f.Apply(reflect.ValueOf(given))
	return checkTexts(f, texts)
}

// checkTexts refuses a value that has not arrived as it was meant.
func checkTexts(f *kong.Flag, texts []string) error {
	for _, text := range texts {
		if f.Tag.Type == "existingfile" { // kong expands it
			text = strings.TrimPrefix(text, "~")
		}
		if err := mangled.Check(text); err != nil {
			return fmt.Errorf("the value %.80q %w", shown(text), err)
		}
	}
	return nil
}

// set reads an entry as kong reads the command line.
func set(f *kong.Flag, e entry) error {
	value := reflect.New(f.Target.Type()).Elem()
	for _, text := range e.texts {
		text = strings.TrimSpace(text)
		if err := checkTexts(f, []string{text}); err != nil && !e.exact {
			return err
		}
		if f.Enum != "" {
			allowed := f.EnumSlice()
			i := slices.IndexFunc(allowed, func(s string) bool { return strings.EqualFold(s, text) })
			if i < 0 {
				return fmt.Errorf("use one of %s, not %q", strings.Join(allowed, ", "), text)
			}
			text = allowed[i]
		}
		if text == "" && (value.Kind() == reflect.String || f.IsCumulative()) {
			continue
		}
		if f.IsSlice() && f.Tag.Sep != -1 {
			text = kong.JoinEscaped([]string{text}, f.Tag.Sep) // it is one item
		}
		scan := kong.ScanAsType(kong.FlagValueToken, text)
		if err := f.Mapper.Decode(&kong.DecodeContext{Value: f.Value, Scan: scan}, value); err != nil {
			return err
		}
	}
	f.Apply(value)
	return nil
}

// items splits the text of a list at its commas.
func items(f *kong.Flag, text string) []string {
	if f.IsCumulative() {
		return kong.SplitEscaped(text, ',')
	}
	return []string{text}
}

var flagName = regexp.MustCompile(`--[a-z][a-z0-9-]*`)

// Explained reports whether an error names a flag whose value Load could not read. Such an error is
// about the default that took the value's place, and would mislead.
func (all Settings) Explained(err error) bool {
	flags := flagName.FindAllString(err.Error(), -1)
	return slices.ContainsFunc(all, func(s Setting) bool { return s.failed && slices.Contains(flags, "--"+s.Name) })
}

// Failed reports whether Load could not read the value of a setting.
func (all Settings) Failed(name string) bool {
	return slices.ContainsFunc(all, func(s Setting) bool { return s.failed && s.Name == name })
}

// Locate puts before an error that names flags the line or variable that has set the first of them.
func (all Settings) Locate(err error) error {
	if err == nil {
		return nil
	}
	for _, flag := range flagName.FindAllString(err.Error(), -1) {
		i := slices.IndexFunc(all, func(s Setting) bool { return s.Name == flag[2:] })
		switch {
		case i < 0 || all[i].Source == Default:
		case all[i].Source == CommandLine:
			return err
		default:
			return fmt.Errorf("%s: %w", all[i].Source, err)
		}
	}
	return err
}

// Same reports whether two settings have one value, wherever it comes from.
func (s Setting) Same(other Setting) bool {
	return fmt.Sprintf("%q", s.Value) == fmt.Sprintf("%q", other.Value) // no list is as an empty one
}

// Shown is the value as the file takes it, without the credentials that a URL may hold.
// Other secrets are never settings: those name the files that hold them.
func (s Setting) Shown() any { return shown(s.Value) }

func shown(value any) any {
	switch v := value.(type) {
	case fmt.Stringer:
		return shown(v.String())
	case string:
		u, err := url.Parse(v)
		if err != nil || u.Host == "" || u.User == nil && u.RawQuery == "" {
			return v
		}
		if u.User != nil {
			u.User = url.User("hidden")
		}
		if u.RawQuery != "" {
			u.RawQuery = "hidden"
		}
		return u.String()
	}
	list := reflect.ValueOf(value)
	if list.Kind() != reflect.Slice {
		return value
	}
	each := make([]any, list.Len())
	for i := range each {
		each[i] = shown(list.Index(i).Interface())
	}
	return each
}
