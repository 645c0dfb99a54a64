package presence

// ErasedKey names the marker whose stamp says when a user's data was erased. It is a cleared
// block, which nodes of every release keep for good, copy, and show to nobody.
var ErasedKey = BlockKey(UserID{Tenant: reservedTenant, MRI: "8:erased"})

// Erased is when the user's data was erased last; 0: never.
func (r *Record) Erased() Version {
	e, _ := r.Get(ErasedKey)
	return e.Stamp.Version
}

// Erase clears every element and returns those to commit, the marker first. at must be newer
// than all of the record.
func (r *Record) Erase(at Stamp) []Element {
	marker := Element{Key: ErasedKey, Stamp: at}
	r.Merge(marker)
	return append([]Element{marker}, r.ClearErased()...)
}

// ClearErased clears the elements that are older than the marker and returns them: a copy that
// has missed the erasure may bring some that no other copy knew.
func (r *Record) ClearErased() (changed []Element) {
	marker, ok := r.Get(ErasedKey)
	if !ok {
		return nil
	}
	for i := range r.elements {
		if e := &r.elements[i]; e.Value != nil && e.Stamp.Compare(marker.Stamp) < 0 {
			*e = Element{Key: e.Key, Stamp: marker.Stamp}
			changed = append(changed, *e)
		}
	}
	return changed
}
