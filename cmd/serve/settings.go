package serve

import (
	"os"

	"github.com/alecthomas/kong"

	"rollcall/cmd/settings"
)

// AfterApply is kong's hook: it adds the configuration file and the environment to the command line.
func (s *Flags) AfterApply(k *kong.Context) error {
	loaded, err := load(settings.Input{Flags: settings.Given(k), Environ: os.Environ()})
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
