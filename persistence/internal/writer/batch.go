
// Removal is the Step that deletes the given keys.
type Removal [][]byte

func (r Removal) Apply(b *Batch, part int) (int, error) {
	for ; part < len(r); part++ {
		if err := b.Reserve(len(r[part]) + kv.EntryHead); err != nil {
			return part, err
		}
		if err := b.Txn.Delete(r[part]); err != nil {
			return part, err
		}
	}
	return part, nil
}
