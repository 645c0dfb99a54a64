package messages

import (
	"bytes"
	"fmt"
	"time"

	"rollcall/presence"
)

const (
	// MaxRevocationText bounds each text of a revocation, in bytes.
	MaxRevocationText = 256
	// revocationKept is how long a revocation is kept after it was lifted, or was made for tokens
	// that all expire. A node that is away for longer brings the one before it back.
	revocationKept = 30 * 24 * time.Hour
)

// Key is the same for all revocations of one user, or of one application.
func (x *Revocation) Key() string { return string(x.Tenant) + x.Mri + "\x00" + x.Application }

// Check must pass before the other methods are used.
func (x *Revocation) Check() error {
	if len(x.GetTenant()) != len(presence.TenantID{}) || (x.Mri == "") == (x.Application == "") {
		return ErrBadRequest.With("name either a user or an application")
	}
	if max(len(x.Mri), len(x.Application), len(x.Name), len(x.Reason)) > MaxRevocationText {
		return ErrBadRequest.With(fmt.Sprintf("an application's id and a reason have at most %d bytes", MaxRevocationText))
	}
	return nil
}

// Made is when it was made or lifted.
func (x *Revocation) Made() time.Time { return time.UnixMilli(presence.Version(x.Version).Millis()) }

// Replaces reports whether x counts in place of old, which may be nil. All nodes decide a tie alike.
func (x *Revocation) Replaces(old *Revocation) bool {
	if old == nil || x.Version != old.Version {
		return x.Version > old.GetVersion()
	}
	return bytes.Compare(x.Encode(), old.Encode()) > 0
}

// Encode is MarshalVT, which cannot fail for texts and numbers.
func (x *Revocation) Encode() []byte {
	b, _ := x.MarshalVT()
	return b
}

// InForce holds at once for one that begins when it is made, also where the clock is behind its maker's.
func (x *Revocation) InForce(now time.Time) bool {
	return !x.Lifted && x.From <= max(now.UnixMilli(), x.Made().UnixMilli())
}

// Spent reports whether it need not be kept any more.
func (x *Revocation) Spent(now time.Time) bool {
	return (x.Lifted || x.IssuedBefore != 0) && now.Sub(x.Made()) > revocationKept
}
