package serve

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"rollcall/gateway"
	"rollcall/gateway/auth"
	"rollcall/gateway/auth/devissuer"
	"rollcall/web"
)

// IssuerFlags say how the tokens of the issuers are read.
type IssuerFlags struct {
	Audiences []string `name:"audience" sep:"none" help:"Audience that tokens must be for; required with --issuer. Repeatable."`
}

func (s *Flags) audiences() []string {
	return slices.DeleteFunc(append([]string{s.Audience}, s.Audiences...), func(a string) bool { return a == "" })
}

// trust is the verifier's configuration outside development mode. It does no I/O.
func (s *Flags) trust() (auth.Config, error) {
	return auth.Config{Issuers: s.Issuer, Audiences: s.audiences()}, nil
}

// tokens sets who is believed: the operator's issuers, or in development mode
// one of the node's own.
func (s *Flags) tokens(ctx context.Context, dev bool, c *gateway.Config) (err error) {
	if !dev {
		trust, err := s.trust()
		if err != nil {
			return err
		}
		c.Verifier, err = auth.New(ctx, trust)
		return err
	}
	c.Page = web.Handler()
	d := devissuer.Config{KeyFile: s.DevKey, URL: c.Base + "/dev", Audience: gateway.Audience}
	if d.KeyFile == "" {
		// Beside the store, which owns its directory.
		d.KeyFile = filepath.Clean(s.Data) + ".dev-key"
	}
	if c.Cluster != nil { // whose nodes accept each other's tokens
		d.Name = "urn:rollcall:development:" + c.Cluster.Name
		if s.DevKey == "" {
			d.KeyFile = filepath.Join(filepath.Dir(filepath.Clean(s.Data)), c.Cluster.Name+".dev-key")
		}
	}
	if err := os.MkdirAll(filepath.Dir(d.KeyFile), 0o700); err != nil {
		return fmt.Errorf("development key: %w", err)
	}
	c.Issuer, err = devissuer.New(d)
	return err
}
