// Package flagtypes makes kong read typed flags with package parse, so that flags, variables and the
// configuration file accept the same forms as requests do. It owns no flag and keeps no state.
package flagtypes

import (
	"fmt"
	"reflect"
	"time"

	"github.com/alecthomas/kong"

	"rollcall/internal/parse"
)

// Option is given to every parser of flags.
func Option() kong.Option {
	return kong.TypeMapper(reflect.TypeFor[time.Duration](), kong.MapperFunc(decodeDuration))
}

func decodeDuration(ctx *kong.DecodeContext, target reflect.Value) error {
	var text string
	if err := ctx.Scan.PopValueInto("duration", &text); err != nil {
		return err
	}
	d, err := parse.Duration(text)
	if err != nil {
		return fmt.Errorf("expected a duration such as 90s or 2h but got %q: %s", text, parse.Reason(err))
	}
	target.SetInt(int64(d))
	return nil
}
