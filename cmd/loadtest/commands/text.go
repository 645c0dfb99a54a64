package commands

import (
	"reflect"
	"strings"

	"rollcall/cmd/cli"
	"rollcall/load/report"
)

// Scenarios, nodes, workers and report files all supply texts. One rule holds for them in the terminal and in every report: they
// pass through cli.Plain, which leaves one line of printable characters. HTML and XML escape their markup in addition.

// makePlain applies the rule to every text of an outcome. Only the scenario's source keeps its lines.
func makePlain(o *report.Outcome) {
	source := o.Source
	plainTexts(reflect.ValueOf(o))
	o.Source = cli.PlainLines(source)
}

// plainTexts visits all fields, so that none that is added later can be forgotten.
func plainTexts(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		if v.CanSet() {
			v.SetString(cli.Plain(v.String()))
		}
	case reflect.Pointer:
		plainTexts(v.Elem())
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				plainTexts(value)
			}
		}
	case reflect.Slice:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			plainTexts(v.Index(i))
		}
	case reflect.Map: // the keys are names, such as a node's error codes, and the values are numbers
		for _, key := range v.MapKeys() {
			if plain := cli.Plain(key.String()); plain != key.String() {
				value := v.MapIndex(key)
				v.SetMapIndex(key, reflect.Value{})
				v.SetMapIndex(reflect.ValueOf(plain), value)
			}
		}
	default:
	}
}

// plainError returns the text of an error for the terminal. Some errors list several causes, so it keeps their lines, but lets
// no further one begin at the margin.
func plainError(err error) string {
	lines := strings.Split(strings.TrimSpace(err.Error()), "\n")
	for i := range lines {
		lines[i] = cli.Plain(strings.TrimPrefix(lines[i], "  "))
	}
	return strings.Join(lines, "\n  ")
}
