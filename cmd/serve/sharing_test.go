package serve

import (
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"rollcall/cmd/internal/flagtypes"
	"rollcall/cmd/internal/sharing"
)

func TestEverySettingIsSharedOrPerMachine(t *testing.T) {
	for _, f := range kong.Must(&Flags{}, kong.NoDefaultHelp(), flagtypes.Option()).Model.Flags {
		isPath := f.PlaceHolder == "FILE" || f.PlaceHolder == "DIR" || f.Tag.Type == "existingfile" || strings.HasSuffix(f.Name, "-file")
		_, isText := f.Target.Interface().(string)
		switch scope := sharing.Of(f.Name); {
		case scope == sharing.Unknown:
			t.Errorf("--%s: say in cmd/internal/sharing whether a machine that joins takes it over", f.Name)
		case scope == sharing.Shared && isPath:
			t.Errorf("--%s is a path, which a new machine does not have: make it SharedFile or PerMachine", f.Name)
		case scope == sharing.SharedFile && (!isPath || !isText):
			t.Errorf("--%s is a SharedFile, but does not name one file", f.Name)
		}
	}
}
