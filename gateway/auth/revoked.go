package auth

import (
	"fmt"
	"time"

	"rollcall/internal/parse"
	"rollcall/messages"
	"rollcall/presence"
)

// ErrRevoked has the code of ErrInvalid, which all clients know.
var ErrRevoked = &Error{ErrInvalid.Code, "An operator has revoked the token."}

// Revocations finds the revocation that refuses a token now, or nil. An application's token has no MRI.
type Revocations func(u presence.UserID, application string, issued time.Time) *messages.Revocation

// UseRevocations is called before the first token is verified.
func (v *Verifier) UseRevocations(find Revocations) { v.revocations.Store(&find) }

// Revoked is ErrRevoked if the token of an identity is refused by now. Verify asks it every time;
// a caller that keeps an identity must ask again.
func (v *Verifier) Revoked(id *Identity) error {
	find := v.revocations.Load()
	if find == nil {
		return nil
	}
	r := (*find)(presence.UserID{Tenant: id.Tenant, MRI: id.User.MRI}, id.App, time.UnixMilli(id.IssuedMS))
	if r == nil {
		// The revocation of an e-mail address covers every letter case of it.
		if u, ok := parse.LowerCaseAddress(id.Tenant, id.UserName); ok {
			r = (*find)(u, id.App, time.UnixMilli(id.IssuedMS))
		}
	}
	if r == nil {
		return nil
	}
	return refuse(ReasonRevoked, fmt.Errorf("%w: tokens of %q are revoked since %s, reason %q: see rollcall revoke --list",
		ErrRevoked, r.Mri+r.Application, stamp(time.UnixMilli(r.From)), r.Reason))
}

// noteIssued keeps iat where revocations need it.
func (v *Verifier) noteIssued(t *token) {
	if v.revocations.Load() != nil {
		iat, _ := t.claims.date("iat")
		t.id.IssuedMS = iat.UnixMilli()
	}
}

func (v *Verifier) unlessRevoked(id Identity, hash tokenHash) (Identity, error) {
	if err := v.Revoked(&id); err != nil {
		return Identity{}, fmt.Errorf("token %x: %w", [4]byte(hash[:4]), err)
	}
	return id, nil
}
