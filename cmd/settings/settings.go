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
}

// Load fills target, a pointer to a struct of flags. The error joins every mistake.
func Load(target any, in Input) (Settings, error) {
	k, err := kong.New(target, kong.NoDefaultHelp(), flagtypes.Option())
	if err != nil {
		return nil, err
	}
	flags := k.Model.Flags
	variables := readEnviron(in.Environ, flags)
	path, given := in.Flags[FileFlag].(string)
	if e, ok := variables[FileFlag]; ok && !given {
		path = e.texts[0]
	}
	lines, err := readFile(path, flags)
	mistakes := []error{err}
	var all Settings
	for _, f := range flags {
		f.Active = true // or kong does not look for files
		source := Default
		e, written := variables[f.Name]
		if !written {
			e, written = lines[f.Name]
		}
		switch value, given := in.Flags[f.Name]; {
		case given:
			source = CommandLine
			f.Apply(reflect.ValueOf(value))
		case written:
			source = e.source
			if err := set(f, e.texts); err != nil {
				mistakes = append(mistakes, fmt.Errorf("%s: %s: %w", source, f.Name, err))
			}
		default:
			mistakes = append(mistakes, f.Reset())
		}
		all = append(all, Setting{Name: f.Name, Group: f.Tag.Group, Value: f.Target.Interface(), Source: source})
	}
	return all, errors.Join(mistakes...)
}

// set reads texts as kong reads the command line.
func set(f *kong.Flag, texts []string) error {
	value := reflect.New(f.Target.Type()).Elem()
	for _, text := range texts {
		text = strings.TrimSpace(text)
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
