package setup

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	"rollcall/internal/ownkeys"
)

// ownBackend is the choice of a product whose backend signs the tokens. It stands among the providers.
var ownBackend = option{ownkeys.Issuer, "In your own product, whose backend signs tokens"}

// none is the answer that leaves a setting out.
const none = "none"

// The ways in which a backend signs.
const (
	bySecret = "secret"
	byKeys   = "keys"
)

func hasOwnTokens(key, secretFile string) bool { return key != "" || secretFile != "" }

// checkKindOfTokens refuses the flags and the file of the other kind of token than the chosen one. Each setting of an issuer
// would have to name it once a node has both.
func (s *setup) checkKindOfTokens() error {
	own := s.Provider == ownBackend.name
	switch {
	case own && len(s.old.Issuer) > 0, !own && len(s.old.Issuer) == 0 && s.configured():
		return fmt.Errorf("%s would have both an identity provider and own tokens, and setup handles only one: edit the file by hand", s.draft.path)
	case own && s.Issuer+s.ClientID+s.ClientSecretFile+s.Members != "":
		return errors.New("--issuer, --client-id, --client-secret-file and --members are for an identity provider, and not for own tokens")
	case !own && s.TokenKey+s.TokenSecretFile+s.TenantClaim+s.Origin != "":
		return errors.New("--token-key, --token-secret-file, --tenant-claim and --origin are for own tokens: give --provider own")
	}
	return nil
}

// askSigning settles what the backend's tokens are verified with. It never removes a key, whose tokens may be in use.
func (s *setup) askSigning() error {
	if !hasOwnTokens(s.TokenKey, s.TokenSecretFile) && !s.configured() || s.signing != "" {
		options := []option{
			{bySecret, "With a secret that the nodes have too. Setup creates it."},
			{byKeys, "With a private key. The nodes get only the public key."},
		}
		if err := s.choose(&s.signing, "--token-key", "How does the backend sign?", bySecret, options); err != nil {
			return err
		}
	}
	switch s.signing {
	case byKeys:
		if err := s.ask(&s.TokenKey, "--token-key", "File with the public keys, in PEM or as a JWKS", ""); err != nil {
			return err
		}
	case bySecret:
		s.TokenKey = "" // from an attempt that has failed
		s.addTokenSecret()
	}
	return errors.Join(
		s.copyKeys("token-key", s.TokenKey, ownkeys.ParsePublic),
		s.copyKeys("token-secret-file", s.TokenSecretFile, ownkeys.ParseSecrets),
	)
}

// keyFiles has the names of the files beside the configuration, by their settings.
var keyFiles = map[string]string{"token-key": "token-key", "token-secret-file": "token-secret"}

// addTokenSecret creates a secret, unless an earlier installation has left one, which a backend may still use.
func (s *setup) addTokenSecret() {
	const setting = "token-secret-file"
	if path := s.draft.beside(keyFiles[setting]); exists(path) {
		s.draft.set(setting, path)
		return
	}
	s.draft.setSecret(setting, keyFiles[setting], rand.Text()+rand.Text()+"\n")
}

// copyKeys makes a setting name a copy of the file at path, if there is a path.
func (s *setup) copyKeys(setting, path string, parse func([]byte) ([]ownkeys.Key, error)) error {
	if path == "" {
		return nil
	}
	text, err := readText(path)
	if err != nil {
		return fmt.Errorf("--%s: %w", setting, err)
	}
	if _, err := parse([]byte(text)); err != nil {
		return fmt.Errorf("--%s %s: %w", setting, path, err)
	}
	s.draft.setSecret(setting, keyFiles[setting], text)
	return nil
}

// askOwnIDs settles the claims of own tokens that name the tenant and the user.
func (s *setup) askOwnIDs() error {
	ids := s.oldIDs
	ids.Issuer = ownkeys.Issuer
	if s.asks(&s.TenantClaim) {
		s.say("\nIf your customers must not see each other, a claim of the token names the customer.\nChanging that later gives everybody a new id.")
	}
	if err := s.ask(&s.TenantClaim, "--tenant-claim", "Claim that names the customer, such as org, or none", cmp.Or(ids.TenantClaim, none)); err != nil {
		return err
	}
	ids.TenantClaim = ""
	if s.TenantClaim != none {
		ids.Tenant, ids.TenantClaim = "", s.TenantClaim
	}
	if err := s.setUserClaim(ids, cmp.Or(s.UserClaim, ids.UserClaim, "sub"), "sub"); err != nil {
		return err
	}
	next, err := s.draft.load()
	if err != nil {
		return err
	}
	return next.CheckTokens()
}

func (s *setup) askOrigin() error {
	present := cmp.Or(strings.Join(s.old.Origin, ","), none)
	if err := s.ask(&s.Origin, "--origin", "Address of your web app, such as https://app.example.com, or none", present); err != nil {
		return err
	}
	if s.Origin == none {
		s.draft.set("origin")
		return nil
	}
	s.draft.set("origin", strings.FieldsFunc(s.Origin, func(r rune) bool { return r == ',' || r == ' ' })...)
	return nil
}

// showSigning tells the administrator what the backend needs.
func (s *setup) showSigning() {
	if secret := s.draft.planned("token-secret-file"); secret != nil {
		s.say("\nYour backend signs tokens with the secret in %s, which can sign for everybody.", secret[0])
	}
	if keys := s.draft.planned("token-key"); keys != nil {
		s.say("\nTokens are verified with the public keys in %s.", keys[0])
	}
	s.say("/usr/share/doc/rollcall/docs/own-users.md shows what a token holds.")
}
