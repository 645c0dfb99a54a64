package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

const preamble = `Rollcall includes the following components, unmodified, under their own licences.

The source of each Go module, including those under the Mozilla Public License, is public under the module's name.
"go mod download NAME@VERSION" fetches it.
`

// notices returns the text of all components' legal files.
func notices(components []*component) []byte {
	b := bytes.NewBufferString(preamble)
	for _, c := range components {
		fmt.Fprintf(b, "\n%s\n%s %s (%s)\n", strings.Repeat("=", 80), c.name, c.version, strings.Join(c.licenses, ", "))
		for _, path := range slices.Sorted(maps.Keys(c.files)) {
			fmt.Fprintf(b, "\n--- %s\n\n%s\n", path, bytes.TrimRight(c.files[path], "\r\n"))
		}
	}
	return b.Bytes()
}

// sbom returns a CycloneDX document. It has no time or serial number, so that a build is reproducible.
func sbom(components []*component, version string) ([]byte, error) {
	type object = map[string]any
	describe := func(kind, name, version string, ids ...string) object {
		var licenses []object
		for _, id := range ids {
			licenses = append(licenses, object{"license": object{"id": id}})
		}
		return object{"type": kind, "name": name, "version": version, "licenses": licenses}
	}
	var libraries []object
	for _, c := range components {
		library := describe("library", c.name, c.version, c.licenses...)
		library["purl"] = fmt.Sprintf("pkg:%s/%s@%s", c.registry, c.name, strings.ReplaceAll(c.version, "+", "%2B"))
		libraries = append(libraries, library)
	}
	return json.MarshalIndent(object{
		"bomFormat": "CycloneDX", "specVersion": "1.6", "version": 1,
		"metadata":   object{"component": describe("application", "rollcall", version, "Apache-2.0")},
		"components": libraries,
	}, "", "  ")
}
