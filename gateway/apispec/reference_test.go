package apispec

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"rollcall/test/testkit"
)

// commonHeaders stands for the parameters of addCommonParts, which would repeat below every route.
const commonHeaders = "Every route also reads the headers `traceparent` and `client-request-id`, which the answer repeats, and every write " +
	"reads `Rollcall-Sent-At`. A key for all tenants names its tenant in the header `Rollcall-Tenant`."

func TestReferenceOfRoutes(t *testing.T) {
	document := readSources(t)
	var clients, admin strings.Builder
	for _, route := range keys(document["paths"]) {
		methods := at(document, "paths", route)
		for _, method := range keys(methods) {
			b, operation := &clients, at(methods, method)
			if operation["tags"].([]any)[0] == "admin" {
				b = &admin
			}
			fmt.Fprintf(b, "\n### %s %s\n\n%s\n\n", strings.ToUpper(method), route, strings.TrimSpace(text(operation["summary"])+" "+text(operation["description"])))
			writeOperation(b, document, operation)
		}
	}
	testkit.ReferencePage(t, "routes.md", "# Routes\n\n[The protocol](../protocol.md) explains them, and [the limits](../limits.md) their errors.\n\n"+
		commonHeaders+"\n\n## For clients\n"+
		clients.String()+"\n## On the admin listener\n"+admin.String(), *rewrite)
}

func writeOperation(b *strings.Builder, document, operation object) {
	parameters, _ := operation["parameters"].([]any)
	for _, p := range parameters {
		parameter := resolved(document, p.(object))
		line := fmt.Sprintf("- `%s` in the %s%s: %s. %s", parameter["name"], parameter["in"], ifTrue(parameter["required"] == true, ", required"),
			typeOf(at(parameter, "schema"), "fields.md"), text(parameter["description"]))
		b.WriteString(strings.TrimSpace(line) + "\n")
	}
	if body := at(operation, "requestBody"); body != nil {
		fmt.Fprintf(b, "- Body: %s\n", contentOf(resolved(document, body)))
	}
	for _, status := range keys(operation["responses"]) {
		if status < "400" {
			answer := resolved(document, at(operation, "responses", status))
			b.WriteString(strings.TrimSpace(fmt.Sprintf("- Answer %s: %s %s", status, text(answer["description"]), contentOf(answer))) + "\n")
		}
	}
}

func TestReferenceOfFields(t *testing.T) {
	var b strings.Builder
	b.WriteString("# Fields\n\nThe JSON of frames, events and [routes](routes.md). An optional field of an answer is missing when it would be empty or false.\n")
	schemas := at(readSources(t), "components", "schemas")
	for _, name := range keys(schemas) {
		schema := at(schemas, name)
		fmt.Fprintf(&b, "\n## %s\n", name)
		if description := text(schema["description"]); description != "" {
			fmt.Fprintf(&b, "\n%s\n", description)
		}
		if schema["properties"] == nil {
			fmt.Fprintf(&b, "\nType: %s\n", typeOf(schema, ""))
			continue
		}
		b.WriteString("\n| field | type | required | meaning |\n|---|---|---|---|\n")
		writeFields(&b, "", schema)
	}
	testkit.ReferencePage(t, "fields.md", b.String(), *rewrite)
}

func writeFields(b *strings.Builder, prefix string, schema object) {
	required, _ := schema["required"].([]any)
	for _, name := range keys(schema["properties"]) {
		field := at(schema, "properties", name)
		fmt.Fprintf(b, "| `%s` | %s | %s | %s |\n", prefix+name, typeOf(field, ""), ifTrue(slices.Contains(required, any(name)), "yes"), text(field["description"]))
		writeFields(b, prefix+name+".", field)
		writeFields(b, prefix+name+"[].", at(field, "items"))
	}
}

// typeOf describes a schema in a few words. Named schemas are links into page.
func typeOf(schema object, page string) string {
	if ref, ok := schema["$ref"].(string); ok {
		return fmt.Sprintf("[%s](%s#%s)", path.Base(ref), page, strings.ToLower(path.Base(ref)))
	}
	var choices []string
	for _, key := range []string{"enum", "x-extensible-enum", "oneOf", "anyOf"} {
		values, _ := schema[key].([]any)
		for _, value := range values {
			if alternative, ok := value.(object); ok {
				choices = append(choices, typeOf(alternative, page))
			} else {
				choices = append(choices, fmt.Sprintf("`%v`", value))
			}
		}
	}
	switch {
	case len(choices) > 0:
		return strings.Join(choices, ", ")
	case schema["const"] != nil:
		return fmt.Sprintf("`%v`", schema["const"])
	case schema["items"] != nil:
		return "list of " + typeOf(at(schema, "items"), page)
	case at(schema, "additionalProperties") != nil:
		return "map of " + typeOf(at(schema, "additionalProperties"), page)
	case schema["format"] == "date-time":
		return "time"
	}
	return cmp.Or(text(schema["type"]), "any")
}

func contentOf(body object) string {
	var forms []string
	for _, media := range keys(body["content"]) {
		form := "`" + media + "`"
		if strings.HasSuffix(media, "json") {
			form = typeOf(at(body, "content", media, "schema"), "fields.md")
		}
		forms = append(forms, form)
	}
	return strings.Join(forms, " or ")
}

func resolved(document, o object) object {
	if ref, ok := o["$ref"].(string); ok {
		return at(document, strings.Split(ref, "/")[1:]...)
	}
	return o
}

// at returns the object at a path of keys, or nil.
func at(o object, keys ...string) object {
	for _, key := range keys {
		o, _ = o[key].(object)
	}
	return o
}

func keys(v any) []string {
	o, _ := v.(object)
	return slices.Sorted(maps.Keys(o))
}

func text(v any) string {
	s, _ := v.(string)
	return testkit.Markdown(strings.TrimSpace(s))
}

func ifTrue(condition bool, s string) string {
	if condition {
		return s
	}
	return ""
}
