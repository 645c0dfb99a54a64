package apikey

import (
	"bytes"
	"fmt"
	"time"

	"rollcall/messages"
	"rollcall/persistence"
)

// rowPrefix begins the key of each stored row that holds an API key.
const rowPrefix = "k"

func readKeys(disk *persistence.Store) (keys []*messages.APIKey, err error) {
	err = disk.Rows([]byte(rowPrefix), func(row *messages.Row) error {
		key := &messages.APIKey{}
		err := key.UnmarshalVT(row.Value)
		if err == nil {
			err = key.Check()
		}
		if err != nil {
			return fmt.Errorf("row %q: %w", row.Key, err)
		}
		keys = append(keys, key)
		return nil
	})
	return keys, err
}

// KeyOf returns the API key in a stored row. It reports false for any other row.
func KeyOf(row *messages.Row) (*messages.APIKey, bool) {
	key := &messages.APIKey{}
	return key, bytes.HasPrefix(row.Key, []byte(rowPrefix)) && key.UnmarshalVT(row.Value) == nil
}

// writeKey stores an API key unless a newer copy is stored. It deletes a key that has long been revoked or expired.
func writeKey(disk *persistence.Store, key *messages.APIKey, now time.Time, done func(error)) {
	row := &messages.Row{Key: []byte(rowPrefix + key.Id), Version: key.Version(), Origin: uint64(key.Revoked), Value: key.Encode()}
	if key.Spent(now) {
		disk.DeleteRow(row, done)
		return
	}
	disk.CommitRow(row, done)
}
