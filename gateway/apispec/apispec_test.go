package apispec

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/santhosh-tekuri/jsonschema/v6"
	"go.yaml.in/yaml/v4"

	"rollcall/presence"
	"rollcall/test/testkit"
)

var rewrite = flag.Bool("rewrite", false, "build openapi.json and its pages in docs/reference from the files in src")

func TestDocumentIsUpToDate(t *testing.T) {
	const name = "openapi.json"
	document := readSources(t)
	addCommonParts(document)
	want := encode(t, document)
	if *rewrite {
		if err := os.WriteFile(name, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(name); err != nil || string(got) != want {
		t.Errorf("%s is out of date (%v): run go test ./gateway/apispec -rewrite", name, err)
	}
}

// TestDocumentIsValid also refuses unknown keywords. In YAML's braces, a comma in a description without quotes makes one.
func TestDocumentIsValid(t *testing.T) {
	testkit.NoRace(t)
	document, err := openapi3.NewLoader().LoadFromData([]byte(openAPI))
	testkit.Must(t, err)
	testkit.Must(t, document.Validate(t.Context()))
}

// TestNoKeyLacksItsValue finds the rest of a description that a comma has cut, also where any key is valid.
func TestNoKeyLacksItsValue(t *testing.T) {
	for _, m := range regexp.MustCompile(`(?m)^ *(".*"): null,?$`).FindAllStringSubmatch(encode(t, readSources(t)), -1) {
		t.Errorf("the key %s has no value: if it is part of a description, put that in quotes", m[1])
	}
}

// TestFrameSchemaIsValid also fails if the schema refers to one that it does not hold.
func TestFrameSchemaIsValid(t *testing.T) {
	testkit.NoRace(t)
	schema, err := jsonschema.UnmarshalJSON(strings.NewReader(frames()))
	testkit.Must(t, err)
	compiler := jsonschema.NewCompiler()
	testkit.Must(t, compiler.AddResource("urn:frames", schema))
	_, err = compiler.Compile("urn:frames")
	testkit.Must(t, err)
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
	return document
}

// addCommonParts adds to the operations what a node does for every route, or for every route with an access token.
func addCommonParts(document object) {
	for _, methods := range at(document, "paths") {
		for method, o := range methods.(object) {
			operation := o.(object)
			at(operation, "responses")["431"] = object{"$ref": "#/components/responses/HeadersTooLarge"}
			if method != "get" {
				addParameter(operation, "SentAt")
			}
			if takesAccessToken(operation) {
				addParameter(operation, "Tenant")
			}
			addParameter(operation, "RequestId")
			addParameter(operation, "TraceParent")
		}
	}
}

func takesAccessToken(operation object) bool {
	schemes, own := operation["security"].([]any)
	return !own || slices.ContainsFunc(schemes, func(scheme any) bool { return scheme.(object)["accessToken"] != nil })
}

// addParameter appends a parameter of the components, unless the operation has it.
func addParameter(operation object, name string) {
	ref := "#/components/parameters/" + name
	list, _ := operation["parameters"].([]any)
	if !slices.ContainsFunc(list, func(p any) bool { return p.(object)["$ref"] == ref }) {
		operation["parameters"] = append(slices.Clone(list), object{"$ref": ref}) // operations may share a list
	}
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
