package apikey

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster"
	"rollcall/messages"
	"rollcall/presence"
)

// The limits of keys. Nodes that create keys at the same moment may together exceed them slightly.
const (
	MaxName      = 64      // maximum characters in a key's name
	MaxPersonal  = 10      // maximum valid keys of one user
	MaxOperator  = 1000    // maximum valid keys that operators have created for one tenant
	MaxPerTenant = 500_000 // keys of a tenant and its users, including the revoked and expired ones that are still kept
	// keptFactor limits a holder's keys, including revoked and expired ones, to this multiple of the limit on valid
	// keys.
	keptFactor = 10
)

// secretRandom is the number of random characters that follow the id in a key's secret. They hold 160 bits, too many to
// guess, so a fast hash is enough to store the secret.
const secretRandom = 32

// Spec describes a key to create.
type Spec struct {
	Tenant  presence.TenantID
	Name    string
	Scopes  []string  // names of permissions; the caller has checked that the holder may have them
	Expires time.Time // zero if the key does not expire

	// The remaining fields are set only for a personal key.
	Owner     string // the user's MRI
	OwnerName string // the name from which the MRI is derived, if any
	IssuedMS  int64  // the issue time of the token that creates the key, so that revoking that token revokes the key
}

// Create makes a key and returns it with its secret, which cannot be recovered later. It waits until this node and one
// other member, if there is any, have stored the key.
func (k *Keys) Create(ctx context.Context, s Spec) (key *messages.APIKey, secret string, err error) {
	if key, secret, err = k.add(s); err != nil {
		return nil, "", err
	}
	if err := k.spread(ctx, key); err != nil {
		// The secret is never returned, so revoke the key to free its name. Other members learn of this at their next
		// sync.
		k.keep([]*messages.APIKey{Revoke(key, k.cfg.Now())}, func(error) {})
		return nil, "", err
	}
	return key, secret, nil
}

func (k *Keys) add(s Spec) (*messages.APIKey, string, error) {
	now, holder := k.cfg.Now(), presence.UserID{Tenant: s.Tenant, MRI: s.Owner}
	s.Name = strings.TrimSpace(s.Name)
	if err := s.check(now); err != nil {
		return nil, "", err
	}
	for _, m := range k.cfg.Node.Table().Members {
		if m.ID != k.cfg.Node.ID && m.Protocol < cluster.DirectoryProtocol {
			return nil, "", messages.ErrOldMember.With("a node of the cluster is of a release that has no API keys: upgrade all nodes first")
		}
	}
	k.creating.Lock()
	defer k.creating.Unlock()
	if err := k.checkRoom(holder, s.Name, now); err != nil {
		return nil, "", err
	}
	partition := partitionFor(holder)
	id := messages.APIKeyPrefix + messages.APIKeyAlphabet[partition:partition+1] + randomText(messages.APIKeyIDRandom-1)
	secret := id + "-" + randomText(secretRandom)
	sum := sha256.Sum256([]byte(secret))
	key := &messages.APIKey{
		Id: id, Tenant: s.Tenant[:], Hash: sum[:], Name: s.Name, Scopes: s.Scopes,
		Owner: s.Owner, OwnerName: s.OwnerName, Issued: s.IssuedMS, Created: now.UnixMilli(),
	}
	if s.Owner == "" {
		key.Issued = key.Created
	}
	if !s.Expires.IsZero() {
		key.Expires = s.Expires.UnixMilli()
	}
	k.tables[partition].Merge(key)
	return key, secret, nil
}

func (s *Spec) check(now time.Time) error {
	_, likeID := messages.APIKeyID(s.Name)
	switch {
	case s.Name == "" || utf8.RuneCountInString(s.Name) > MaxName:
		return messages.ErrBadRequest.With(fmt.Sprintf("name: want 1 to %d characters", MaxName))
	case !utf8.ValidString(s.Name) || strings.ContainsFunc(s.Name, unicode.IsControl):
		return messages.ErrBadRequest.With("name: want text without control characters")
	case likeID:
		return messages.ErrBadRequest.With("name: that is a key or its id; want a name that says what the new key is for")
	case !s.Expires.IsZero() && !s.Expires.After(now):
		return messages.ErrBadRequest.With("expires: want a time in the future")
	case s.Expires.After(now.AddDate(100, 0, 0)):
		return messages.ErrBadRequest.With("expires: want a time within 100 years, or none")
	}
	return nil
}

// checkRoom returns an error if holder cannot get another key with the given name.
func (k *Keys) checkRoom(holder presence.UserID, name string, now time.Time) error {
	most, valid, kept := MaxPersonal, 0, k.Of(holder)
	if holder.MRI == "" {
		most = MaxOperator
	}
	for _, key := range kept {
		if !key.Valid(now) {
			continue
		}
		if valid++; strings.EqualFold(key.Name, name) {
			return messages.ErrBadRequest.With(fmt.Sprintf("name: the key %s is named %q already: revoke it, or choose another name", key.Id, key.Name))
		}
	}
	switch {
	case valid >= most:
		return messages.ErrBadRequest.With(fmt.Sprintf("there are %d keys already: revoke one first", most))
	case len(kept) >= keptFactor*most:
		return messages.ErrBadRequest.With(fmt.Sprintf(
			"there are %d keys already, counting those revoked in the last year and those that expired in the last 30 days", keptFactor*most))
	case k.tenantIsFull(holder.Tenant):
		return messages.ErrBadRequest.With(fmt.Sprintf("the tenant has %d keys already, counting revoked and expired ones", MaxPerTenant))
	}
	return nil
}

func (k *Keys) tenantIsFull(tenant presence.TenantID) bool {
	total := 0
	for _, t := range k.tables {
		total += len(t.Rows())
	}
	if total < MaxPerTenant {
		return false
	}
	own := 0
	for key := range k.All() {
		if presence.TenantID(key.Tenant) == tenant {
			own++
		}
	}
	return own >= MaxPerTenant
}

func randomText(length int) string {
	text := make([]byte, length)
	_, _ = rand.Read(text) // never fails
	for i, b := range text {
		text[i] = messages.APIKeyAlphabet[int(b)%len(messages.APIKeyAlphabet)]
	}
	return string(text)
}

// Revoke returns key in its revoked form, for Put.
func Revoke(key *messages.APIKey, now time.Time) *messages.APIKey {
	if key.Revoked != 0 {
		return key
	}
	revoked := proto.CloneOf(key)
	revoked.Revoked = now.UnixMilli()
	return revoked
}

// Revoke revokes a key on all nodes, and waits as Create does. After an error the revocation is in force on this node,
// and reaches the others later.
func (k *Keys) Revoke(ctx context.Context, key *messages.APIKey) error {
	return k.spread(ctx, Revoke(key, k.cfg.Now()))
}

// RevokePersonal revokes each valid personal key for which ended returns true, and returns how many it revoked. It
// neither waits for the disk nor sends the change to other nodes, because every node makes the same call itself.
func (k *Keys) RevokePersonal(ended func(*messages.APIKey) bool) int {
	now := k.cfg.Now()
	var revoked []*messages.APIKey
	for key := range k.All() {
		if key.Owner != "" && key.Valid(now) && ended(key) {
			revoked = append(revoked, Revoke(key, now))
		}
	}
	k.keep(revoked, func(error) {}) // a failed write is counted and retried
	return len(revoked)
}

// Erase revokes a user's keys on all nodes and removes the personal data from them. It reports whether the user had any
// keys, and waits as Create does.
func (k *Keys) Erase(ctx context.Context, u presence.UserID) (found bool, err error) {
	if u.MRI == "" {
		return false, messages.ErrBadID
	}
	var erased []*messages.APIKey
	for _, key := range k.Of(u) {
		erased = append(erased, &messages.APIKey{Id: key.Id, Tenant: key.Tenant, Revoked: k.cfg.Now().UnixMilli()})
	}
	if len(erased) == 0 {
		return false, nil
	}
	return true, k.spread(ctx, erased...)
}

// Time converts a time of a key to UTC. It returns the zero time for 0.
func Time(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}
