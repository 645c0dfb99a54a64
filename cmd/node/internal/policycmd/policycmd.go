// Package policycmd is the policy command, with which an operator reads and changes a tenant's policy.
//
// It owns the command's flags and output. The node parses the settings and applies them to the stored policy, so the
// package needs no list of them.
package policycmd

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"

	"rollcall/cmd/internal/display"
	"rollcall/cmd/node/internal/adminapi"
)

// Command holds the subcommands of the policy command.
type Command struct {
	Show Show `cmd:"" help:"Print a tenant's policy."`
	Set  Set  `cmd:"" help:"Change settings of a tenant's policy on all nodes, and keep the others."`
}

// Show holds the flags of the policy show command.
type Show struct {
	adminapi.Client `embed:""`
	Tenant          *string `help:"The tenant's GUID or name. Needed where there are several."`
	JSON            bool    `name:"json" help:"Print the result as JSON, one value per line."`
}

// Run prints the policy.
func (c *Show) Run(ctx context.Context) error {
	return c.request(ctx, os.Stdout, http.MethodGet, url.Values{})
}

// Set holds the flags of the policy set command.
type Set struct {
	Settings []string `arg:"" sep:"none" help:"Settings as policy show prints them, such as withoutDevice=true, awayAfter=20m or quotas.endpoints=5."`
	Show     `embed:""`
}

// Run changes the policy and prints the result.
func (c *Set) Run(ctx context.Context) error {
	return c.request(ctx, os.Stdout, http.MethodPatch, url.Values{"set": {strings.Join(c.Settings, "\n")}})
}

// request sends a request to the policy's route and prints the policy in the response.
func (c *Show) request(ctx context.Context, out io.Writer, method string, query url.Values) error {
	if c.Tenant != nil {
		query.Set("tenant", *c.Tenant)
	}
	body, err := c.Do(ctx, method, "/admin/v1/policy?"+query.Encode())
	if err != nil {
		return err
	}
	policy := map[string]any{"optIn": false, "mutualHiding": false, "withoutDevice": false} // a node omits these while they are false
	if err := json.Unmarshal(body, &policy); err != nil {
		return fmt.Errorf("answer of %s: %w", c.Admin, err)
	}
	lines := slices.DeleteFunc(settings("", policy), func(line string) bool { return strings.HasPrefix(line, "version=") })
	return display.Result(out, c.JSON, policy, lines...)
}

// settings returns a line of the form name=value for each field of a JSON object, sorted by name.
func settings(prefix string, object map[string]any) (lines []string) {
	for _, name := range slices.Sorted(maps.Keys(object)) {
		switch value := object[name].(type) {
		case map[string]any:
			lines = append(lines, settings(name+".", value)...)
		case []any:
			items := make([]string, len(value))
			for i := range value {
				items[i] = fmt.Sprint(value[i])
			}
			lines = append(lines, prefix+name+"="+strings.Join(items, ","))
		default:
			lines = append(lines, fmt.Sprintf("%s%s=%v", prefix, name, value))
		}
	}
	return lines
}
