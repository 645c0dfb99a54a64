package messages

import (
	"cmp"
	"fmt"
)

// The maximum sizes of a Row's fields, in bytes.
const (
	MaxRowKey        = 512
	MaxRowValue      = 64 << 10
	MaxRowAttachment = 256 << 10
)

// Replaces reports whether x wins over old, which has the same key.
func (x *Row) Replaces(old *Row) bool {
	return cmp.Or(cmp.Compare(x.Version, old.Version), cmp.Compare(x.Origin, old.Origin)) > 0
}

// Check returns an error if x cannot be stored.
func (x *Row) Check() error {
	if len(x.GetKey()) == 0 || len(x.Key) > MaxRowKey || len(x.Value) > MaxRowValue || len(x.Attachment) > MaxRowAttachment {
		return ErrBadRequest.With(fmt.Sprintf("a row cannot have a key of %d bytes, a value of %d and an attachment of %d",
			len(x.GetKey()), len(x.GetValue()), len(x.GetAttachment())))
	}
	return nil
}
