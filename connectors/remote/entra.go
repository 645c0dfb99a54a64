package remote

import (
	"context"
	"encoding/json"
	"errors"
	"net/url"
	"strings"

	"golang.org/x/oauth2"
	"golang.org/x/oauth2/clientcredentials"

	"rollcall/connectors"
	"rollcall/internal/lazy"
)

// This file signs a connector in to Microsoft Graph, as an application with a client secret.

// EntraApp has the settings of an application that is registered at Entra.
type EntraApp struct {
	Tenant           string                `yaml:"tenant" required:""` // the id or a domain of the Entra tenant
	ClientID         string                `yaml:"client-id" required:""`
	ClientSecretFile connectors.SecretFile `yaml:"client-secret-file" required:""`
	LoginURL         string                `yaml:"login-url"` // differs from the default in national clouds
	GraphURL         string                `yaml:"graph-url"` // differs from the default in national clouds
}

// GlobalEntraApp returns the defaults, which are those of Microsoft's global cloud.
func GlobalEntraApp() EntraApp {
	return EntraApp{LoginURL: "https://login.microsoftonline.com", GraphURL: "https://graph.microsoft.com"}
}

var tenantPattern = lazy.Regexp(`^[A-Za-z0-9][A-Za-z0-9.-]*$`)

// Check validates the settings.
func (a *EntraApp) Check() error {
	var errs []error
	if !tenantPattern().MatchString(a.Tenant) {
		errs = append(errs, connectors.Invalid("tenant", "must be the tenant's id or one of its domains"))
	}
	for _, setting := range [][2]string{{"login-url", a.LoginURL}, {"graph-url", a.GraphURL}} {
		if _, err := ParseServiceURL(setting[1]); err != nil {
			errs = append(errs, connectors.Invalid(setting[0], "%w", err))
		}
	}
	return errors.Join(errs...)
}

// Graph sends an application's requests to Microsoft Graph. It is safe for concurrent use.
type Graph struct {
	URL    string // without a version
	Client *Client
	token  Token
}

// NewGraph returns a Graph that keeps so many connections open. The caller must close its Client.
func (a *EntraApp) NewGraph(connections int) *Graph {
	g := &Graph{URL: strings.TrimSuffix(strings.Trim(a.GraphURL, " /"), "/v1.0"), Client: NewClient(connections)}
	g.Client.ErrorCode = errorCode
	g.token.Fetch = func(ctx context.Context) (*oauth2.Token, error) {
		secret, err := a.ClientSecretFile.Read()
		if err != nil {
			return nil, SecretError(err)
		}
		config := clientcredentials.Config{
			ClientID: a.ClientID, ClientSecret: secret, Scopes: []string{g.URL + "/.default"}, AuthStyle: oauth2.AuthStyleInParams,
			TokenURL: strings.Trim(a.LoginURL, " /") + "/" + url.PathEscape(a.Tenant) + "/oauth2/v2.0/token",
		}
		return config.Token(ctx)
	}
	return g
}

// JSON is like [remote.Client.JSON] with the application's token.
func (g *Graph) JSON(ctx context.Context, address string, body, answer any) error {
	return g.Client.JSON(ctx, &g.token, address, body, answer)
}

func errorCode(body []byte) string {
	var answer struct{ Error struct{ Code string } }
	_ = json.Unmarshal(body, &answer) // An answer in another format has no code.
	return answer.Error.Code
}
