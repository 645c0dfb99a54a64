package serve

import (
	"context"
	"os"
	"reflect"

	"github.com/alecthomas/kong"

	"rollcall/cmd/settings"
	"rollcall/gateway"
)

// AfterApply is kong's hook: it adds the configuration file and the environment to the command line.
// A command that embeds the flags gets their mistakes from Err or Verify instead.
func (s *Flags) AfterApply(k *kong.Context) error {
	*s = *load(settings.Input{Flags: settings.Given(k), Environ: os.Environ()})
	if command := k.Selected(); command != nil && command.Target.Type() != reflect.TypeFor[Flags]() {
		return nil
	}
	if s.mistakes != nil { // Start is not reached, so the other mistakes are reported here
		return s.Verify(context.Background())
	}
	return nil
}

func load(in settings.Input) *Flags {
	s := &Flags{input: in}
	s.settings, s.mistakes = settings.Load(s, in)
	return s
}

// Err joins the mistakes that kept settings from being read. Verify includes them.
func (s *Flags) Err() error { return s.mistakes }

// ReadFile fills the flags anew, as if --config had named the file.
func (s *Flags) ReadFile(path string) error {
	s.input.Flags[settings.FileFlag] = path
	*s = *load(s.input)
	return s.mistakes
}

// Settings lists the values with their sources, without secrets.
func (s *Flags) Settings() []gateway.SettingReport { return report(s.settings, s.implicitDev()) }

// report shows dev as true where it is the default, so that the report can serve as a file.
func report(all settings.Settings, implicitDev bool) []gateway.SettingReport {
	list := make([]gateway.SettingReport, len(all))
	for i, s := range all {
		list[i] = gateway.SettingReport{Name: s.Name, Value: s.Shown(), Source: s.Source}
		if s.Name == "dev" && implicitDev {
			list[i].Value = true
		}
	}
	return list
}
