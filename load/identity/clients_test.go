package identity

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The provider's tokens have neither tid nor oid, so the user is looked up on a node.
func TestClientCredentials(t *testing.T) {
	t.Parallel()
	provider := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		id, secret, _ := r.BasicAuth()
		who, grant := id, "client_credentials"
		if r.FormValue("password") == "word" {
			who, grant = r.FormValue("username"), "password"
		}
		if secret != "secret-"+id || r.FormValue("grant_type") != grant || r.FormValue("audience") != "api://a" || r.FormValue("scope") != "x y" {
			w.WriteHeader(http.StatusUnauthorized)
			_, _ = fmt.Fprint(w, `{"error":"invalid_client"}`)
			return
		}
		_, _ = fmt.Fprintf(w, `{"access_token":"%s.%s.s"}`, who, encode([]byte(`{"exp":4000000000}`)))
	}))
	defer provider.Close()
	n := needs(2)
	n.Whose = func(_ context.Context, token string) (User, error) { return User{MRI: "8:" + token[:1]}, nil }
	fetch := func(text string) (*Command, error) {
		c := Clients{TokenURL: provider.URL, File: filepath.Join(t.TempDir(), "clients"), Scopes: []string{"x", "y"}, Audience: "api://a"}
		if err := os.WriteFile(c.File, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return c.Fetch(t.Context(), n)
	}
	if c, err := fetch("\ufeff# id secret\r\na secret-a\r\n\r\n a\tsecret-a b word"); err != nil || c.Users()[1].MRI != "8:b" || c.Ends().Unix() != 4e9 {
		t.Errorf("%+v, %v", c, err)
	}
	for text, want := range map[string]string{
		"a secret-b": "invalid_client", "a,secret-a": "with a space between", "a secret-a": "1 tokens for 2 users", "a secret-a\na secret-a": "same user as line 1",
	} {
		if _, err := fetch(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret-") {
			t.Errorf("%q: %v, want %s", text, err, want)
		}
	}
}

// The tokens have tid and oid, but the node reads the user from other claims.
func TestNodeDecidesWhoseTokenItIs(t *testing.T) {
	t.Parallel()
	issuer, whose := NewIssuer("http://127.0.0.1:1", mustKey(t), needs(3)), map[string]User{}
	var text string
	for u, user := range []User{{"a", "8:x"}, {"b", "8:y"}, {"a", "8:z"}} {
		token, err := issuer.Token(t.Context(), int32(u))
		if err != nil {
			t.Fatal(err)
		}
		whose[token], text = user, text+token+"\n"
	}
	n := needs(3)
	n.Whose = func(_ context.Context, token string) (User, error) { return whose[token], nil }
	c, err := n.supplied(t.Context(), []byte(text), "--token-file", "", asToken)
	if err != nil {
		t.Fatal(err)
	}
	if tenants := c.Group(3); !slices.Equal(tenants, []int32{0, 0, 1}) || c.Users()[1] != (User{"a", "8:z"}) {
		t.Errorf("the users %v are in the tenants %v", c.Users(), tenants)
	}
	token, _ := c.Token(t.Context(), 1)
	if whose[token] != c.Users()[1] {
		t.Errorf("%v has the token of %v", c.Users()[1], whose[token])
	}
	whose[token] = User{"a", "8:y"}
	if _, err := n.supplied(t.Context(), []byte(text), "--token-file", "", asToken); err == nil || !strings.Contains(err.Error(), "line 2 in another tenant") {
		t.Errorf("one id in two tenants: %v", err)
	}
}
