package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"strings"

	"rollcall/cmd/internal/mangled"
	"rollcall/cmd/serve"
	"rollcall/cmd/settings"
	"rollcall/gateway"
	"rollcall/gateway/front"
)

// packageFile is the configuration of the service that the packages install.
const packageFile = "/etc/rollcall/rollcall.yaml"

// Config are the commands about settings.
type Config struct {
	Check ConfigCheck `cmd:"" help:"Say what is wrong with the file, the environment and the flags, without starting a node."`
	Show  ConfigShow  `cmd:"" help:"Print each setting with its source: of a node started like this, or with --admin of a running one."`
}

// NodeSettings are those that serve would have.
type NodeSettings struct {
	File        string `arg:"" optional:"" help:"The same as --config. Default: /etc/rollcall/rollcall.yaml, where it exists."`
	serve.Flags `embed:""`
}

func (n *NodeSettings) read() error {
	if n.File != "" {
		return n.ReadFile(n.File)
	}
	if _, err := os.Stat(packageFile); n.ConfigFile != "" || errors.Is(err, fs.ErrNotExist) {
		return n.Err()
	}
	return n.ReadFile(packageFile)
}

// ConfigCheck are the flags of node config check.
type ConfigCheck struct {
	NodeSettings `embed:""`
}

// Run fails with every mistake that it finds.
func (c *ConfigCheck) Run(ctx context.Context) error {
	warned, err := c.verify(ctx)
	if err != nil {
		return err
	}
	verdict := "nothing is wrong"
	if warned {
		verdict = "no errors, but see the warnings above"
	}
	_, err = fmt.Printf("%s: %s\n", cmp.Or(c.ConfigFile, "environment and flags, without a file"), verdict)
	return err
}

// verify prints the warnings and joins the mistakes.
func (c *ConfigCheck) verify(ctx context.Context) (warned bool, err error) {
	_ = c.read() // Verify reports these mistakes with the others
	warnings := c.Warnings()
	for _, origin := range c.Origin { // a node logs this as it reads them
		if !front.ValidOrigin(origin) {
			warnings = append(warnings, fmt.Sprintf("--origin %q opens nothing: name each one by itself, as https://app.example.com", origin))
		}
	}
	for _, text := range warnings {
		fmt.Fprintln(os.Stderr, "warning:", text)
	}
	return len(warnings) > 0, c.Verify(ctx)
}

// ConfigShow are the flags of node config show.
type ConfigShow struct {
	Admin        string `placeholder:"URL" help:"Ask the running node with this administration, as http://127.0.0.1:8081."`
	NodeSettings `embed:""`
}

// Run prints YAML that can be used as a configuration file.
func (c *ConfigShow) Run(ctx context.Context) error {
	if c.Admin == "" {
		if err := c.read(); err != nil {
			return err
		}
		return showSettings(os.Stdout, c.Settings())
	}
	var inForce []gateway.SettingReport
	node := AdminClient{Admin: c.Admin, AdminToken: AdminToken{c.AdminTokenFile}}
	if err := node.askJSON(ctx, http.MethodGet, "/admin/v1/config", &inForce); err != nil {
		return err
	}
	return showSettings(os.Stdout, inForce)
}

func showSettings(out io.Writer, all []gateway.SettingReport) error {
	var b strings.Builder
	for _, s := range all {
		if s.Name == settings.FileFlag { // the sources name it
			continue
		}
		value, err := asYAML(s.Value)
		if err != nil {
			return err
		}
		fmt.Fprintf(&b, "%-44s # %s\n", plain(s.Name+": "+value), plain(s.Source))
	}
	_, err := io.WriteString(out, b.String())
	return err
}

// asYAML writes a value as JSON, which is YAML. A text that would be refused as mangled gets the tag
// with which it was accepted.
func asYAML(value any) (string, error) {
	if list, ok := value.([]any); ok {
		items := make([]string, len(list))
		for i, item := range list {
			var err error
			if items[i], err = asYAML(item); err != nil {
				return "", err
			}
		}
		return "[" + strings.Join(items, ",") + "]", nil
	}
	encoded, err := json.Marshal(value)
	if text, ok := value.(string); ok && mangled.Check(text) != nil {
		return "!!str " + string(encoded), err
	}
	return string(encoded), err
}
