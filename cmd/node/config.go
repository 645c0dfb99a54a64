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
	"slices"
	"strings"

	"rollcall/cmd/internal/mangled"
	"rollcall/cmd/node/internal/adminapi"
	"rollcall/cmd/node/internal/display"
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
	node := adminapi.Client{Admin: c.Admin, Credential: adminapi.Credential{AdminTokenFile: c.AdminTokenFile}}
	if err := node.DoJSON(ctx, http.MethodGet, "/admin/v1/config", &inForce); err != nil {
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
		fmt.Fprintf(&b, "%-44s # %s\n", display.Plain(s.Name+": "+value), display.Plain(s.Source))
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

// checkCommand is the start of the arguments of config check.
var checkCommand = []string{"config", "check"}

// withOtherMistakes completes the error of a config check whose arguments cannot be parsed. The parser
// stops at the first mistake, so each flag is parsed alone, and the check runs with those that pass.
// The result keeps the exit status of first.
func withOtherMistakes(first error, args []string) error {
	var mistakes []error
	var dropped []string
	kept := slices.Clone(checkCommand)
	for _, flag := range splitFlags(args) {
		if _, err := newParser(&commands{}).Parse(slices.Concat(checkCommand, flag)); err != nil {
			name, _, _ := strings.Cut(flag[0], "=")
			mistakes, dropped = append(mistakes, err), append(dropped, name)
			continue
		}
		kept = append(kept, flag...)
	}
	var c commands
	if _, err := newParser(&c).Parse(kept); err != nil { // the arguments do not fit together
		return errors.Join(append(mistakes, err)...)
	}
	if len(mistakes) == 0 {
		return first
	}
	if _, err := c.Config.Check.verify(context.Background()); err != nil {
		for line := range strings.SplitSeq(err.Error(), "\n") {
			if !namesAny(line, dropped) { // such a line is about the flag's absence
				mistakes = append(mistakes, errors.New(display.Plain(line)))
			}
		}
	}
	return errors.Join(mistakes...)
}

// splitFlags groups each flag with the word after it, which may be its value.
func splitFlags(args []string) (flags [][]string) {
	for len(args) > 0 {
		n := 1
		if len(args) > 1 && strings.HasPrefix(args[0], "-") && !strings.Contains(args[0], "=") && !strings.HasPrefix(args[1], "--") {
			n = 2
		}
		flags, args = append(flags, args[:n]), args[n:]
	}
	return flags
}

// namesAny reports whether one of the flags is a word of the line.
func namesAny(line string, flags []string) bool {
	return slices.ContainsFunc(strings.Fields(line), func(word string) bool { return slices.Contains(flags, strings.TrimRight(word, ":,")) })
}

// Reload are the flags of node reload.
type Reload struct {
	adminapi.Client `embed:""`
	JSON            bool `name:"json" help:"Print the result as JSON, one value a line."`
}

// Run says what the node has applied and what needs a restart.
func (c *Reload) Run(ctx context.Context) error {
	var r gateway.ReloadReport
	if err := c.DoJSON(ctx, http.MethodPost, "/admin/v1/reload", &r); err != nil {
		return err
	}
	if c.JSON {
		return display.JSON(os.Stdout, r)
	}
	text := "applied: " + cmp.Or(display.Plain(strings.Join(r.Applied, ", ")), "nothing new")
	if len(r.NeedsRestart) > 0 {
		text += "\nneeds a restart: " + display.Plain(strings.Join(r.NeedsRestart, ", "))
	}
	_, err := fmt.Println(text)
	return err
}
