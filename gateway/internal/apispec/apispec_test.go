package apispec

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"rollcall/presence"
)

var rewrite = flag.Bool("rewrite", false, "build the JSON files from the files in src")

func TestDocumentsAreUpToDate(t *testing.T) {
	document := readSources(t)
	for name, want := range map[string]string{
		"openapi.json":       encode(t, document),
		"frames.schema.json": frameSchema(t, document["components"].(object)["schemas"].(object)),
	} {
		if *rewrite {
			if err := os.WriteFile(name, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := os.ReadFile(name); err != nil || string(got) != want {
			t.Errorf("%s is out of date (%v): run go test ./gateway/internal/apispec -rewrite", name, err)
		}
	}
}

type object = map[string]any

// readSources merges the files in src into one document.
func readSources(t *testing.T) object {
	t.Helper()
	files, err := filepath.Glob("src/*.yaml")
	if err != nil {
		t.Fatal(err)
	}
	document := object{}
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		text = bytes.ReplaceAll(text, []byte("ACTIVITIES"), []byte(activityNames()))
		var part object
		if err := yaml.Unmarshal(text, &part); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		merge(t, document, part)
	}
	for _, methods := range document["paths"].(object) {
		for _, operation := range methods.(object) { // a node checks the header before it looks at the route
			operation.(object)["responses"].(object)["431"] = object{"$ref": "#/components/responses/HeadersTooLarge"}
		}
	}
	return document
}

// activityNames returns the names of all activities, separated by commas, with PresenceUnknown last.
func activityNames() (list string) {
	for _, a := range presence.Activities()[1:] {
		list += a.String() + ", "
	}
	return list + presence.ActPresenceUnknown.String()
}

func merge(t *testing.T, into, from object) {
	t.Helper()
	for key, value := range from {
		switch old := into[key].(type) {
		case nil:
			into[key] = value
		case object:
			merge(t, old, value.(object))
		default:
			t.Fatalf("two files define %q in the same place", key)
		}
	}
}

const schemaPrefix = "#/components/schemas/"

var reference = regexp.MustCompile(schemaPrefix + `(\w+)`)

// frameSchema returns a JSON Schema that holds the frames and the schemas that they refer to.
func frameSchema(t *testing.T, schemas object) string {
	t.Helper()
	defs := object{}
	for next := []string{"ClientFrame", "ServerFrame"}; len(next) > 0; next = next[1:] {
		if defs[next[0]] != nil {
			continue
		}
		defs[next[0]] = schemas[next[0]]
		for _, m := range reference.FindAllStringSubmatch(encode(t, schemas[next[0]]), -1) {
			next = append(next, m[1])
		}
	}
	return strings.ReplaceAll(encode(t, object{
		"$schema": "https://json-schema.org/draft/2020-12/schema",
		"title":   "RollcallFrame",
		"oneOf":   []object{{"$ref": schemaPrefix + "ClientFrame"}, {"$ref": schemaPrefix + "ServerFrame"}},
		"$defs":   defs,
	}), schemaPrefix, "#/$defs/")
}

func encode(t *testing.T, v any) string {
	t.Helper()
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	if err := e.Encode(v); err != nil {
		t.Fatal(err)
	}
	return b.String()
}
