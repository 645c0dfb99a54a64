// Command licenses writes the third-party notices and the software bill of materials (SBOM) of the rollcall program.
//
//	licenses ROOT GOOS GOARCH VERSION DIR
//
// ROOT is the repository. The command writes THIRD-PARTY-LICENSES.txt and sbom.cdx.json (CycloneDX 1.6) into DIR. It
// fails if a linked module has no licence that it recognises.
package main

import (
	"fmt"
	"os"
	"path/filepath"
)

func main() {
	if len(os.Args) != 6 {
		fmt.Fprintln(os.Stderr, "usage: licenses ROOT GOOS GOARCH VERSION DIR")
		os.Exit(2)
	}
	if err := run(os.Args[1], os.Args[2], os.Args[3], os.Args[4], os.Args[5]); err != nil {
		fmt.Fprintln(os.Stderr, "licenses:", err)
		os.Exit(1)
	}
}

func run(root, goos, goarch, version, dir string) error {
	components, err := goComponents(root, goos, goarch)
	if err != nil {
		return err
	}
	for _, library := range [][2]string{{"preact", "app.js"}, {"libphonenumber-js", "phone.js"}} {
		c, err := bundled(root, library[0], library[1])
		if err != nil {
			return err
		}
		components = append(components, c)
	}
	for _, c := range components {
		if err := c.identify(); err != nil {
			return err
		}
	}
	bill, err := sbom(components, version)
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "sbom.cdx.json"), bill, 0o644); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, "THIRD-PARTY-LICENSES.txt"), notices(components), 0o644)
}
