// Package rowcount counts the people and API keys in the rows of a store or of backups. It changes nothing.
package rowcount

import (
	"time"

	"rollcall/cmd/internal/display"
	"rollcall/internal/apikey"
	"rollcall/internal/directories"
	"rollcall/messages"
	"rollcall/presence"
)

// Count is the result of a Counter.
type Count struct {
	People int `json:"people"` // people in all tenants' directories, including deactivated ones
	Keys   int `json:"keys"`   // API keys that are neither revoked nor expired
}

// Suffix returns the text that continues a list of other counts. It is empty if there are neither people nor keys.
func (c Count) Suffix() (text string) {
	if c.People > 0 {
		text = ", " + display.People(c.People) + " in the directory"
	}
	if c.Keys > 0 {
		text += ", " + display.Quantity(c.Keys, "API key")
	}
	return text
}

// Counter counts rows in any order. Of several copies of a row, only the newest counts. The zero value is ready to use.
type Counter struct {
	newest map[string]copyOf // by the row's key
}

// copyOf describes one copy of a row.
type copyOf struct {
	version, origin uint64
	person          presence.UserID // zero if the row is an API key
	live            bool            // false if the entry is deleted, or the key is revoked or expired
}

// Add counts a row. It ignores rows that hold neither a person's entry nor an API key.
func (c *Counter) Add(row *messages.Row) {
	next := copyOf{version: row.Version, origin: row.Origin}
	if person, ok := directories.PersonOf(row); ok {
		next.person, next.live = person, len(row.Value) > 0
	} else if key, ok := apikey.KeyOf(row); ok {
		next.live = key.Valid(time.Now())
	} else {
		return
	}
	if c.newest == nil {
		c.newest = map[string]copyOf{}
	}
	if old, ok := c.newest[string(row.Key)]; !ok || row.Replaces(&messages.Row{Version: old.version, Origin: old.origin}) {
		c.newest[string(row.Key)] = next
	}
}

// Count returns the totals. A person who is listed and has also signed in has two rows, and counts once.
func (c *Counter) Count() (total Count) {
	people := map[presence.UserID]bool{}
	for _, row := range c.newest {
		switch {
		case !row.live:
		case row.person.MRI == "":
			total.Keys++
		default:
			people[row.person] = true
		}
	}
	total.People = len(people)
	return total
}
