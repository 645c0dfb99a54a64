package serve

import (
	"os"

	"github.com/alecthomas/kong"

	"rollcall/cmd/settings"
	"rollcall/gateway"
)

// AfterApply is kong's hook: it adds the configuration file and the environment to the command line.
func (s *Flags) AfterApply(k *kong.Context) error {
	return s.fill(settings.Input{Flags: settings.Given(k), Environ: os.Environ()})
}

func (s *Flags) fill(in settings.Input) error {
	loaded, err := load(in)
	if err == nil {
		*s = *loaded
	}
	return err
}

func load(in settings.Input) (s *Flags, err error) {
	s = &Flags{input: in}
	s.settings, err = settings.Load(s, in)
	return s, err
}

// ReadFile fills the flags anew, as if --config had named the file.
func (s *Flags) ReadFile(path string) error {
	s.input.Flags[settings.FileFlag] = path
	return s.fill(s.input)
}

// Settings lists the values with their sources, without secrets.
func (s *Flags) Settings() []gateway.SettingReport { return report(s.settings) }

func report(all settings.Settings) []gateway.SettingReport {
	list := make([]gateway.SettingReport, len(all))
	for i, s := range all {
		list[i] = gateway.SettingReport{Name: s.Name, Value: s.Shown(), Source: s.Source}
	}
	return list
}
