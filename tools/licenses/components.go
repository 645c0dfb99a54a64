package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/google/licensecheck"
)

// component is a library that is part of the program.
type component struct {
	name, version string
	registry      string            // the type in the component's package URL: golang or npm
	files         map[string][]byte // licence and notice files, by their path within the component
	licenses      []string          // SPDX identifiers, set by identify
}

// legalFile matches the names of licence and notice files, such as LICENSE.md and COPYING-MIT.
var legalFile = regexp.MustCompile(`(?i)^((un)?licen[cs]e|copying|copyright|notice|patents)([-_][\w.-]+)?(\.(md|txt|rst|mit|bsd))?$`)

// goComponents returns the standard library and the modules that the program links on the given platform.
func goComponents(root, goos, goarch string) ([]*component, error) {
	list := exec.Command("go", "list", "-deps", "-json=Dir,Module", "./cmd/node")
	list.Dir, list.Stderr, list.Env = root, os.Stderr, append(os.Environ(), "GOOS="+goos, "GOARCH="+goarch, "CGO_ENABLED=0")
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	standard, err := standardLibrary(root)
	if err != nil {
		return nil, err
	}
	byName := map[string]*component{standard.name: standard}
	for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); {
		var p struct {
			Dir    string
			Module struct {
				Path, Version, Dir string
				Main               bool
			}
		}
		if err := packages.Decode(&p); err != nil {
			return nil, err
		}
		m := p.Module
		if m.Path == "" || m.Main {
			continue
		}
		if byName[m.Path] == nil {
			byName[m.Path] = &component{name: m.Path, version: m.Version, registry: "golang", files: map[string][]byte{}}
		}
		if err := byName[m.Path].collect(m.Dir, p.Dir); err != nil {
			return nil, err
		}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b *component) int { return strings.Compare(a.name, b.name) }), nil
}

func standardLibrary(root string) (*component, error) {
	env := exec.Command("go", "env", "GOVERSION", "GOROOT")
	env.Dir = root
	out, err := env.Output()
	if err != nil {
		return nil, fmt.Errorf("go env: %w", err)
	}
	version, goroot, _ := strings.Cut(strings.TrimSpace(string(out)), "\n")
	c := &component{name: "stdlib", version: strings.TrimPrefix(version, "go"), registry: "golang", files: map[string][]byte{}}
	return c, c.collect(goroot, goroot)
}

// collect adds the legal files of dir and of its parents up to top. A package that was copied from another project has
// a licence of its own.
func (c *component) collect(top, dir string) error {
	for ; len(dir) >= len(top); dir = filepath.Dir(dir) {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return err
		}
		for _, e := range entries {
			if e.IsDir() || !legalFile.MatchString(e.Name()) || strings.HasSuffix(e.Name(), ".go") {
				continue
			}
			path := filepath.Join(dir, e.Name())
			if c.files[path[len(top)+1:]], err = os.ReadFile(path); err != nil {
				return err
			}
		}
	}
	return nil
}

// bundled returns a library that is bundled into a file of the page. That file ends with its licence.
func bundled(root, name, file string) (*component, error) {
	var lock struct {
		Packages map[string]struct{ Version string }
	}
	text, err := os.ReadFile(filepath.Join(root, "sdk/package-lock.json"))
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, &lock); err != nil {
		return nil, err
	}
	bundle, err := os.ReadFile(filepath.Join(root, "web/assets", file))
	if err != nil {
		return nil, err
	}
	_, license, _ := bytes.Cut(bundle, []byte("/* This file includes "))
	_, license, _ = bytes.Cut(license, []byte("\n\n"))
	license, _, _ = bytes.Cut(license, []byte("*/"))
	return &component{
		name: name, version: lock.Packages["node_modules/"+name].Version, registry: "npm", files: map[string][]byte{"LICENSE": license},
	}, nil
}

// identify sets c.licenses from the texts of c's files.
func (c *component) identify() error {
	for _, text := range c.files {
		for _, match := range licensecheck.Scan(text).Match {
			if !match.IsURL && match.ID != "GooglePatentsFile" { // the patent grant has no SPDX identifier
				c.licenses = append(c.licenses, match.ID)
			}
		}
	}
	if len(c.licenses) == 0 {
		return fmt.Errorf("%s %s has no recognised licence among its %d legal files", c.name, c.version, len(c.files))
	}
	slices.Sort(c.licenses)
	c.licenses = slices.Compact(c.licenses)
	return nil
}
