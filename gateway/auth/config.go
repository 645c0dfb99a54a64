package auth

import (
	"cmp"
	"crypto"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"

	"rollcall/presence"
)

// Config says whose tokens are believed.
type Config struct {
	// Issuers are OpenID Connect issuers by URL, exactly as in iss. New asks
	// each for its discovery document. https, or http on a loopback address.
	Issuers []string
	// Keys are issuers whose public keys are at hand, by the exact iss: ECDSA,
	// Ed25519 or RSA of at least 2,048 bits. Nothing is fetched for them.
	Keys map[string][]crypto.PublicKey
	// Audience, or one of Audiences, has to be in aud.
	Audience  string
	Audiences []string
	// Mappings are for the issuers whose tokens do not have GUIDs in tid and oid.
	Mappings map[string]Mapping
	// Access is for the issuers whose tokens lack the permissions, or have them in another form.
	Access map[string]Access
	// KeyFile keeps the issuers' last keys: New reads it and Refresh writes it.
	// With it, an issuer that is away is no error.
	KeyFile string
	// Client fetches documents; its Transport and a Timeout below 10 s are
	// used, redirects are never followed. Nil is a client of the package's own.
	Client *http.Client
	// Now is the clock; nil is time.Now.
	Now func() time.Time
}

// Mapping says where an issuer's tokens have tenant and user.
type Mapping struct {
	Tenant      string // of all its tokens: a GUID or a name
	TenantClaim string // empty: tid
	UserClaim   string // empty: oid, else sub
}

type issuer struct {
	Mapping
	url    string
	access access
	keys   keySource
	pinned presence.TenantID // the only tenant that it may name by GUID; zero for any
}

func (i *issuer) mapped() bool { return i.Mapping != Mapping{} }

// Check finds the mistakes that show without asking an issuer.
func (c *Config) Check() error {
	_, err := c.trusted()
	return err
}

// clone returns a copy in which settings can be replaced, and lists replaced by longer ones.
func (c *Config) clone() Config {
	d := *c
	d.Mappings, d.Access = make(map[string]Mapping), make(map[string]Access)
	maps.Copy(d.Mappings, c.Mappings)
	maps.Copy(d.Access, c.Access)
	return d
}

// trusted leaves the keys of c.Issuers to its caller. Its error joins the mistakes of all issuers.
func (c *Config) trusted() (*trusted, error) {
	t := &trusted{
		issuers: make(map[string]*issuer), aliases: make(map[string]*issuer), remote: make(map[string]*remoteKeys), keyFile: c.KeyFile,
		config: c.clone(),
	}
	var mistakes []error
	t.audiences = slices.DeleteFunc(append([]string{c.Audience}, c.Audiences...), func(a string) bool { return a == "" })
	if len(t.audiences) == 0 {
		mistakes = append(mistakes, errors.New("no audience is configured"))
	}
	if len(c.Issuers)+len(c.Keys) == 0 {
		mistakes = append(mistakes, errors.New("no issuer is configured"))
	}
	for iss, keys := range c.Keys {
		set, err := staticKeys(keys)
		if err == nil {
			err = t.add(&issuer{Mapping: c.Mappings[iss], url: iss, keys: set})
		}
		if err != nil {
			mistakes = append(mistakes, fmt.Errorf("issuer %s: %w", iss, err))
		}
	}
	for _, iss := range c.Issuers {
		err := secure(iss, true)
		if err == nil {
			err = t.add(&issuer{Mapping: c.Mappings[iss], url: iss})
		}
		if err != nil {
			mistakes = append(mistakes, fmt.Errorf("--issuer %s: %w", iss, err))
		}
	}
	adapted := slices.AppendSeq(slices.Collect(maps.Keys(c.Access)), maps.Keys(c.Mappings))
	slices.Sort(adapted)
	for _, iss := range slices.Compact(adapted) {
		parsed, errs := c.Access[iss].parse(c.Mappings[iss])
		mistakes = append(mistakes, errs...)
		if i := t.issuers[iss]; i != nil {
			i.access = parsed
			mistakes = append(mistakes, t.addAliases(i, c.Access[iss].Aliases))
		}
	}
	return t, errors.Join(mistakes...)
}

func (t *trusted) add(i *issuer) (err error) {
	switch {
	case i.url == "":
		return errors.New("it has no name")
	case t.issuers[i.url] != nil:
		return errors.New("it is configured twice")
	case i.Tenant != "" && i.TenantClaim != "":
		return errors.New("give it --tenant or --tenant-claim, not both")
	}
	if i.pinned, err = i.pin(); err != nil {
		return err
	}
	for _, other := range t.issuers {
		switch {
		case i.pinned != noTenant && i.pinned == other.pinned && i.apartFrom(other):
			return fmt.Errorf("its tenant is that of %s too, so each could sign in as the other's users: give each its own --tenant", other.url)
		case i.excludes(other) || other.excludes(i):
			return fmt.Errorf("it may name any tenant, and so may %s, so each could sign in as the other's users: "+
				"give one of them --tenant ISSUER=GUID, with the tid of its tokens", other.url)
		}
	}
	t.issuers[i.url] = i
	return nil
}

func (t *trusted) addAliases(i *issuer, aliases []string) error {
	for _, alias := range aliases {
		if owner := cmp.Or(t.issuers[alias], t.aliases[alias], i); owner != i || alias == "" {
			return fmt.Errorf("--issuer-alias %q: want a name that no other issuer has", alias)
		}
		t.aliases[alias] = i
	}
	return nil
}
