package auth

import (
	"cmp"
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
	"golang.org/x/sync/singleflight"
)

const (
	// keyLife is the age of an issuer's keys at which verifying a token triggers a new fetch, so that a withdrawn key
	// stops working.
	keyLife = time.Hour
	// keyInterval is the minimum time between two fetches that tokens trigger. It keeps tokens with unknown keys from
	// flooding the issuer with requests.
	keyInterval = 5 * time.Second
)

// keySource checks signatures with the keys of one issuer.
type keySource interface {
	verify(ctx context.Context, token *jose.JSONWebSignature) error
}

// keySet is a fixed list of public keys.
type keySet []jose.JSONWebKey

func (s keySet) verify(_ context.Context, token *jose.JSONWebSignature) error {
	header := token.Signatures[0].Header
	var ids []string
	var unusable error
	for _, key := range s {
		ids = append(ids, key.KeyID)
		if header.KeyID != "" && key.KeyID != "" && key.KeyID != header.KeyID {
			continue
		}
		if _, err := token.Verify(key.Key); err != nil {
			continue
		}
		if unusable = cmp.Or(checkStrength(key.Key), checkKeyAlgorithm(key.Algorithm, header.Algorithm)); unusable == nil {
			return nil
		}
	}
	if unusable != nil {
		return fmt.Errorf("the issuer's key %.64q cannot be used: %w", header.KeyID, unusable)
	}
	return fmt.Errorf("the signature, with kid %.64q, fits none of the issuer's keys %q", header.KeyID, ids)
}

// checkKeyAlgorithm limits a key to the algorithm that it is published for (RFC 8725 section 3.1).
// Ed25519 is the newer name of EdDSA on that curve.
func checkKeyAlgorithm(published, used string) error {
	if published == "" || published == used || published == "Ed25519" && used == string(jose.EdDSA) {
		return nil
	}
	return fmt.Errorf("it is published for %.32q, and the token is signed with %s", published, used)
}

// checkStrength returns an error if key is too weak or of an unsupported type (RFC 7518 section 3.3).
func checkStrength(key crypto.PublicKey) error {
	switch k := key.(type) {
	case ed25519.PublicKey:
	case *ecdsa.PublicKey:
		if k.Params().BitSize < 256 {
			return errors.New("an ECDSA key is not on P-256, P-384 or P-521")
		}
	case *rsa.PublicKey:
		if k.N.BitLen() < 2048 {
			return errors.New("an RSA key is shorter than 2,048 bits")
		}
	default:
		return fmt.Errorf("a key is of type %T", key)
	}
	return nil
}

func staticKeys(keys []crypto.PublicKey) (set keySet, err error) {
	if len(keys) == 0 {
		return nil, errors.New("no key")
	}
	for _, key := range keys {
		if err := checkStrength(key); err != nil {
			return nil, err
		}
		set = append(set, jose.JSONWebKey{Key: key})
	}
	return set, nil
}

// UnmarshalJSON decodes a list of JSON Web Keys. It skips encryption keys and keys of unknown types (RFC 7517 section
// 5).
func (s *keySet) UnmarshalJSON(data []byte) error {
	var list []json.RawMessage
	if err := json.Unmarshal(data, &list); err != nil {
		return err
	}
	*s = keySet{}
	for _, raw := range list {
		var key jose.JSONWebKey
		if key.UnmarshalJSON(raw) == nil && key.IsPublic() && key.Use != "enc" {
			*s = append(*s, key)
		}
	}
	return nil
}

// remoteKeys fetches and caches an issuer's rotating keys. The last fetched keys stay in use while the issuer is
// unreachable.
type remoteKeys struct {
	issuer string
	client *http.Client
	now    func() time.Time

	flight singleflight.Group
	asked  time.Time // when a token last triggered a fetch; accessed only inside flight

	mu    sync.Mutex
	state keyState
}

type keyState struct {
	url   string // URL of the key set; if empty, the next fetch runs discovery first
	keys  keySet
	since time.Time
	err   error // error of the last fetch
}

func (k *remoteKeys) current() keyState {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.state
}

// verify checks the token's signature. It waits for a fetch only if no cached key matches. Keys that are merely old are
// refreshed in the background.
func (k *remoteKeys) verify(ctx context.Context, token *jose.JSONWebSignature) error {
	if s := k.current(); s.keys.verify(ctx, token) == nil {
		if k.now().Sub(s.since) >= keyLife {
			k.startFetch(ctx)
		}
		return nil
	}
	if err := k.await(ctx); errors.Is(err, ErrUnavailable) {
		return err
	} else if err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return k.current().keys.verify(ctx, token)
}

// startFetch starts a fetch of the keys. Within keyInterval of the previous fetch it only repeats that fetch's result.
// The fetch is not cancelled with ctx, because other callers may be waiting for it. The returned channel need not be
// read.
func (k *remoteKeys) startFetch(ctx context.Context) <-chan singleflight.Result {
	return k.flight.DoChan("", func() (any, error) {
		if now := k.now(); now.Sub(k.asked).Abs() >= keyInterval {
			k.asked = now
			k.fetch(context.WithoutCancel(ctx))
		}
		return nil, k.current().err
	})
}

func (k *remoteKeys) await(ctx context.Context) error {
	select {
	case r := <-k.startFetch(ctx):
		return r.Err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (k *remoteKeys) fetch(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	url, keys, err := k.download(ctx, k.current().url)
	k.mu.Lock()
	defer k.mu.Unlock()
	if err != nil {
		k.state.url, k.state.err = "", err // the URL may have changed, so repeat discovery next time
		return
	}
	k.state = keyState{url: url, keys: keys, since: k.now()}
}

func (k *remoteKeys) download(ctx context.Context, url string) (_ string, _ keySet, err error) {
	if url == "" {
		if url, err = discover(ctx, k.client, k.issuer); err != nil {
			return "", nil, err
		}
	}
	var doc struct {
		Keys keySet `json:"keys"`
	}
	if err = getJSON(ctx, k.client, url, &doc); err == nil && doc.Keys == nil {
		err = fmt.Errorf("%s gives no list of keys", url)
	}
	return url, doc.Keys, err
}
