package testkit

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"time"
)

// VaryFields returns a value of the same type as zero in which every field is set, and a variant of it for each field. The
// variants are keyed by the field's path, such as "Calendar.Entries.Start". Slices have one element. The fields whose
// paths are in skip stay zero; VaryFields panics on any other field that it cannot set.
func VaryFields[T any](zero T, skip ...string) (full T, variants map[string]T) {
	t := reflect.TypeOf(zero)
	build := func(changed string) (T, []string) {
		f, v := filler{changed: changed, skip: skip}, reflect.New(t).Elem()
		f.fill(v, t.Name())
		return v.Interface().(T), f.paths
	}
	full, paths := build("")
	variants = map[string]T{}
	for _, path := range paths {
		variants[path], _ = build(path)
	}
	return full, variants
}

type filler struct {
	changed string // path of the one field whose value differs from the full value's; "" if none
	skip    []string
	paths   []string // paths of the fields that have been set
}

func (f *filler) fill(v reflect.Value, path string) {
	if slices.Contains(f.skip, path) {
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for field, value := range v.Fields() {
			f.fill(value, path+"."+field.Name)
		}
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		f.fill(v.Elem(), path)
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fallthrough
	case reflect.Array:
		f.fill(v.Index(0), path)
	default:
		n := int64(1)
		if path == f.changed {
			n = 2
		}
		setField(v, n, path)
		f.paths = append(f.paths, path)
	}
}

// setField stores a value that depends on n. Strings are valid MRIs and durations whole milliseconds, so both can be encoded.
func setField(v reflect.Value, n int64, path string) {
	switch {
	case v.Kind() == reflect.Bool:
		v.SetBool(n == 1)
	case v.Kind() == reflect.String && v.Type().Implements(reflect.TypeFor[json.Marshaler]()):
		v.SetString(fmt.Sprint(n)) // the text is itself JSON
	case v.Kind() == reflect.String:
		v.SetString(fmt.Sprintf("8:%d", n))
	case v.Type() == reflect.TypeFor[time.Duration]():
		v.SetInt(n * int64(time.Millisecond))
	case v.CanInt():
		v.SetInt(n)
	case v.CanUint():
		v.SetUint(uint64(n))
	default:
		panic(fmt.Sprintf("fields: cannot set %s of type %s", path, v.Type()))
	}
}
