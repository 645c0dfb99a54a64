package usage

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// Query asks for the top Limit rows for each measure in By.
type Query struct {
	Minutes int      `json:"minutes"`
	By      []string `json:"by"`
	Limit   int      `json:"limit"`

	// IDs, if set, requests these ids of each kind instead of a ranking. A caller that ranks high on one node may have
	// unranked counts on others, so a cluster is queried twice: for the leaders, then for their ids.
	IDs map[string][]string `json:"ids"`
}

// Top is the result of a Query. It has a table for each of Kinds.
type Top struct {
	Since  time.Time        `json:"since"`
	Tables map[string]Table `json:"tables"`
}

// Table is the ranking for one Kind.
type Table struct {
	Rows  []Row             `json:"rows"`
	Error map[string]uint64 `json:"error"` // by measure: the most by which a count may be too low
}

// Row is one user, tenant, application or address.
type Row struct {
	ID     string            `json:"id"`
	Name   string            `json:"name,omitempty"` // the name of a user, a tenant or an API key, if it is known
	Counts map[string]uint64 `json:"counts"`         // by measure
}

// Top returns this node's partial result for q. Merge combines the results of all nodes.
func (l *Ledger) Top(q Query) Top {
	all := l.watchers(q)
	top := Top{Since: l.sum(all, q.Minutes), Tables: map[string]Table{}}
	for kind := range kinds {
		t := Table{Error: map[string]uint64{}}
		wanted := q.keys(kind)
		for what, name := range Measures {
			s := &all[kind][what]
			t.Error[name] = s.floor
			if q.IDs == nil && slices.Contains(q.By, name) {
				for _, k := range s.largest(MaxRows) {
					wanted[k] = true
				}
			}
		}
		for k := range wanted {
			t.Rows = append(t.Rows, all.row(kind, k))
		}
		top.Tables[Kinds[kind]] = t
	}
	return top
}

func (q Query) keys(kind Kind) map[key]bool {
	set := map[key]bool{}
	for _, id := range q.IDs[Kinds[kind]] {
		set[parseKey(id)] = true
	}
	return set
}

// watchers collects the pending counts, and returns summaries that hold only the current Watchers measure.
func (l *Ledger) watchers(q Query) *summaries {
	all, wanted := new(summaries), q.keys(Users)
	users := &all[Users][Watchers]
	open := l.collect(func(k key, n int) {
		if wanted[k] || q.IDs == nil && uint64(n) > users.floor {
			users.put(k, entry{count: uint64(n)})
		}
		if len(users.entries) >= 2*tracked {
			users.trim(tracked)
		}
	})
	for _, m := range open {
		of, _ := m.keys()
		for kind := Tenants; kind < kinds; kind++ {
			if s, k := &all[kind][Watchers], of[kind]; k != (key{}) {
				s.put(k, entry{count: s.entries[k].count + 1})
			}
		}
	}
	return all
}

func (s *summaries) row(kind Kind, k key) Row {
	r := Row{ID: k.format(kind), Counts: map[string]uint64{}}
	for what, name := range Measures {
		e := s[kind][what].entries[k]
		r.Counts[name], r.Name = e.count, cmp.Or(r.Name, e.name)
	}
	return r
}

// Merge adds up the nodes' partial results and ranks the rows.
func Merge(q Query, shares []Top) Top {
	top := Top{Tables: map[string]Table{}}
	for _, s := range shares {
		if top.Since.IsZero() || s.Since.Before(top.Since) {
			top.Since = s.Since
		}
	}
	for _, kind := range Kinds {
		rows, errs := map[string]Row{}, map[string]uint64{}
		for _, s := range shares {
			errs = plus(errs, s.Tables[kind].Error)
			for _, r := range s.Tables[kind].Rows {
				had := rows[r.ID]
				rows[r.ID] = Row{r.ID, cmp.Or(had.Name, r.Name), plus(had.Counts, r.Counts)}
			}
		}
		top.Tables[kind] = Table{q.leaders(slices.Collect(maps.Values(rows))), errs}
	}
	return top
}

func plus(a, b map[string]uint64) map[string]uint64 {
	sum := map[string]uint64{}
	for _, name := range Measures {
		sum[name] = a[name] + b[name]
	}
	return sum
}

func (q Query) leaders(rows []Row) []Row {
	leads := map[string]bool{}
	slices.SortFunc(rows, func(a, b Row) int { return cmp.Compare(a.ID, b.ID) })
	for _, by := range slices.Backward(q.By) { // in reverse, so that the last stable sort is by the first measure
		slices.SortStableFunc(rows, func(a, b Row) int { return cmp.Compare(b.Counts[by], a.Counts[by]) })
		for _, r := range rows[:min(q.Limit, len(rows))] {
			leads[r.ID] = leads[r.ID] || r.Counts[by] > 0
		}
	}
	return append([]Row{}, slices.DeleteFunc(rows, func(r Row) bool { return !leads[r.ID] })...)
}

// IDs returns the ids of the rows by kind, for use as Query.IDs.
func (t Top) IDs() map[string][]string {
	ids := map[string][]string{}
	for kind, table := range t.Tables {
		for _, r := range table.Rows {
			ids[kind] = append(ids[kind], r.ID)
		}
	}
	return ids
}
