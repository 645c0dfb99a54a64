package setup

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"rollcall/cluster/secrets"
	"rollcall/cmd/cli"
	"rollcall/cmd/serve"
)

// draft holds changes to a configuration file and to the secrets beside it. They are applied to the file as it is at each
// use, so the administrator may mend it while setup waits.
type draft struct {
	path     string
	scratch  string       // a private folder in which the result is tried out
	present  cli.Settings // the file's settings at the start
	owner    owner
	changes  []setting
	appendix string            // lines of YAML with settings that the file does not have
	secrets  map[string]string // the contents of new files, by path
	managed  *secrets.Draft    // nil until beginSecrets
}

func newDraft(path string) (d *draft, err error) {
	d = &draft{owner: serviceOwner(), secrets: map[string]string{}}
	if d.path, err = filepath.Abs(path); err != nil {
		return nil, err
	}
	if err := checkWritable(filepath.Dir(d.path)); err != nil {
		return nil, fmt.Errorf("%s cannot be written: use sudo, or name another file with --config (%w)", d.path, err)
	}
	if exists(d.path) {
		if d.present, err = cli.LoadSettings(new(serve.Flags), fileInput(d.path)); err != nil {
			return nil, fmt.Errorf("mend the present configuration first:\n%w", err)
		}
	}
	d.scratch, err = os.MkdirTemp("", "rollcall-setup-")
	return d, err
}

// fileInput leaves out the environment, because the service does not have that of the administrator.
func fileInput(path string) cli.Input {
	return cli.Input{Flags: map[string]any{cli.FileFlag: path}}
}

// close removes what the configuration has not come to use.
func (d *draft) close() {
	_ = os.RemoveAll(d.scratch)
	if d.managed == nil {
		return
	}
	if d.managed.Unused() && !d.usesManaged() {
		d.managed.Discard()
	}
	d.managed.Close()
}

// beside returns the path of a file in the configuration's folder.
func (d *draft) beside(name string) string { return filepath.Join(filepath.Dir(d.path), name) }

// workDir returns the folder for a new node's data. It is the working directory of the packaged service.
func (d *draft) workDir() string {
	if d.path == packageFile {
		return "/var/lib/rollcall"
	}
	return filepath.Dir(d.path)
}

// values returns a setting's values in the present file, or nil.
func (d *draft) values(name string) []string {
	for _, s := range d.present {
		if s.Name != name || s.Source == cli.FromDefault {
			continue
		}
		if list, ok := s.Value.([]string); ok {
			return slices.Clone(list)
		}
		return []string{fmt.Sprint(s.Value)}
	}
	return nil
}

// planned returns a setting's values after the changes, or nil.
func (d *draft) planned(name string) []string {
	if i := slices.IndexFunc(d.changes, func(s setting) bool { return s.name == name }); i >= 0 {
		return d.changes[i].values
	}
	return d.values(name)
}

func (d *draft) has(name string) bool { return len(d.values(name)) > 0 }

// set gives a setting its values, or removes it if there are none.
func (d *draft) set(name string, values ...string) {
	d.changes = slices.DeleteFunc(d.changes, func(s setting) bool { return s.name == name })
	if !slices.Equal(values, d.values(name)) {
		d.changes = append(d.changes, setting{name, values})
	}
}

// fill is like set, but keeps what the present file has.
func (d *draft) fill(name string, values ...string) {
	if !d.has(name) {
		d.set(name, values...)
	}
}

// setSecret makes a setting name a file beside the configuration, with the given contents. It returns the file's path.
func (d *draft) setSecret(name, file, contents string) string {
	path := d.beside(file)
	d.secrets[path] = contents
	d.set(name, path)
	return path
}

// checkpoint returns a function that undoes all later changes.
func (d *draft) checkpoint() (undo func()) {
	changes, secrets := slices.Clone(d.changes), maps.Clone(d.secrets)
	return func() { d.changes, d.secrets = changes, secrets }
}

func (d *draft) text() (string, error) {
	text, err := readText(d.path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if text, err = edit(text, d.changes); err != nil {
		return "", fmt.Errorf("%s: %w", d.path, err)
	}
	return text + d.appendix, nil
}

// newSecrets returns the path of each setting that will name one of d.secrets.
func (d *draft) newSecrets() map[string]string {
	paths := map[string]string{}
	for _, name := range []string{
		"tls-cert", "tls-key", "admin-tls-cert", "admin-tls-key", "acme-ca-file", "page-client-secret-file", "admin-token-file",
		"token-key", "token-secret-file",
	} {
		if path := strings.Join(d.planned(name), ""); d.secrets[path] != "" {
			paths[name] = path
		}
	}
	return paths
}

// load returns the settings that a node would read after write. New secrets are named by their copies in d.scratch.
func (d *draft) load() (*serve.Flags, error) {
	text, err := d.text()
	if err != nil {
		return nil, err
	}
	config := filepath.Join(d.scratch, "config")
	in := fileInput(config)
	for name, secret := range d.newSecrets() {
		path := filepath.Join(d.scratch, name)
		in.Flags[name], err = path, errors.Join(err, os.WriteFile(path, []byte(d.secrets[secret]), 0o600))
	}
	if err := errors.Join(err, os.WriteFile(config, []byte(text), 0o600)); err != nil {
		return nil, err
	}
	flags := new(serve.Flags)
	if _, err := cli.LoadSettings(flags, in); err != nil {
		return nil, errors.New(strings.ReplaceAll(err.Error(), config, d.path))
	}
	if d.path == packageFile && !filepath.IsAbs(flags.Data) {
		flags.Data = filepath.Join(d.workDir(), flags.Data)
	}
	return flags, nil
}

// summary lists the changes, without the contents of secrets.
func (d *draft) summary() (lines []string) {
	for _, change := range d.changes {
		if d.has(change.name) {
			lines = append(lines, "- "+setting{change.name, d.values(change.name)}.String())
		}
		if change.values != nil {
			lines = append(lines, "+ "+change.String())
		}
	}
	for _, path := range d.changedSecrets() {
		lines = append(lines, "and the file "+path)
	}
	return lines
}

// changedSecrets returns the paths of the secrets whose files are missing or have other contents.
func (d *draft) changedSecrets() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(d.secrets)), func(path string) bool {
		present, err := readText(path)
		return err == nil && present == d.secrets[path]
	})
}

// interimSuffix marks the copy of a new secret that the configuration names while the secret's own file is replaced.
const interimSuffix = ".next"

func (d *draft) write() error {
	files, err := d.steps()
	if err != nil {
		return err
	}
	if err := d.owner.replace(files); err != nil {
		return err
	}
	text, err := readText(d.path)
	for path := range d.secrets {
		if err == nil && !strings.Contains(text, path+interimSuffix) {
			_ = os.Remove(path + interimSuffix) // most runs have none
		}
	}
	return nil
}

// steps returns the files to write, in such an order that a node can start after each. A secret that is in use cannot
// change together with the settings and the other secrets, so the configuration then first moves to copies of them all.
func (d *draft) steps() (files []file, err error) {
	changed := d.changedSecrets()
	if !slices.ContainsFunc(d.present, func(s cli.Setting) bool { return slices.Contains(changed, fmt.Sprint(s.Value)) }) {
		return d.files(len(d.changes) > 0)
	}
	interim := *d
	interim.changes, interim.secrets = slices.Clone(d.changes), map[string]string{}
	for name, path := range d.newSecrets() {
		interim.secrets[path+interimSuffix] = d.secrets[path]
		interim.set(name, path+interimSuffix)
	}
	first, errFirst := interim.files(true)
	last, errLast := d.files(true)
	return append(first, last...), cmp.Or(errFirst, errLast)
}

// files returns the secrets, followed by the configuration if that is wanted.
func (d *draft) files(withConfig bool) (files []file, err error) {
	for path, contents := range d.secrets {
		files = append(files, file{path, contents, 0o600})
	}
	if !withConfig {
		return files, nil
	}
	config := file{path: d.path, mode: 0o644}
	if info, err := os.Stat(d.path); err == nil {
		config.mode = info.Mode().Perm()
	}
	if target, err := filepath.EvalSymlinks(d.path); err == nil {
		config.path = target
	}
	config.contents, err = d.text()
	return append(files, config), err
}
