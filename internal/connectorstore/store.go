// Package connectorstore holds a node's copy of the calendar links that people have added, and of what connectors report
// about themselves.
//
// Any node may write. A change is acknowledged when a second node has it, and a node that misses it catches up at its
// next comparison. Links and reports are stored on disk. Lists of people's problems are kept only in memory, because a
// connector sends its list again when a node asks for it.
//
// The package never fetches a link, publishes presence or checks a permission. A link is a secret, so no error contains
// one.
package connectorstore

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster"
	"rollcall/internal/replicated"
	"rollcall/messages"
	"rollcall/persistence"
	"rollcall/presence"
	"rollcall/shard"
)

// A row's key consists of a byte for its kind, the tenant, and a rest whose format depends on the kind.
const (
	kindLink     = 'l' // the rest is the hash of the owner and the link's id
	kindReport   = 'c' // the rest is the connector's name, a slash and the process
	kindProblems = 'p' // the rest is as for kindReport

	tenantEnd = 1 + len(presence.TenantID{})
	ownerEnd  = tenantEnd + 8
)

// The numbers of the tables. Every change of a replicated table copies the whole table, so the links are spread over
// several tables, by owner.
const (
	linkTables    = 32
	reportsTable  = linkTables
	problemsTable = linkTables + 1
	tableCount    = linkTables + 2
)

// row is a stored row with its decoded value. The row's version is the time of its writing in Unix milliseconds. A row
// without a value marks a removal.
type row struct {
	*messages.Row
	table    int
	link     *link
	report   *messages.ConnectorReportJSON
	problems *problemList
}

func (r *row) tenant() presence.TenantID { return presence.TenantID(r.Key[1:tenantEnd]) }
func (r *row) written() time.Time        { return time.UnixMilli(int64(r.Version)).UTC() }

// expired reports whether all nodes may forget the row.
func (r *row) expired(now time.Time) bool {
	switch age := now.Sub(r.written()); r.table {
	case reportsTable:
		return age > reportLifetime
	case problemsTable:
		return age > problemsLifetime
	default:
		return r.link == nil && age > removalLifetime
	}
}

func decodeRow(stored *messages.Row) (*row, error) {
	r := &row{Row: stored}
	var value any
	switch key := stored.GetKey(); {
	case len(key) > ownerEnd && key[0] == kindLink:
		r.table, value = int(binary.BigEndian.Uint64(key[tenantEnd:])%linkTables), &r.link
	case len(key) > tenantEnd && key[0] == kindReport:
		r.table, value = reportsTable, &r.report
	case len(key) > tenantEnd && key[0] == kindProblems:
		r.table, value = problemsTable, &r.problems
	default:
		return nil, fmt.Errorf("the row %q is neither a link nor a report", key)
	}
	// Do not return the decoder's error, which might quote a secret link.
	if len(stored.Value) > 0 && json.Unmarshal(stored.Value, value) != nil {
		return nil, fmt.Errorf("the row %q has an invalid value", stored.Key)
	}
	return r, nil
}

// Config configures a Store.
type Config struct {
	Node *cluster.Node
	Disk *persistence.Store // if nil, everything is kept only in memory
	Now  func() time.Time
}

// Store is this node's copy of the links and reports of all tenants. Its methods are safe for concurrent use.
type Store struct {
	cfg     Config
	sync    *replicated.Sync
	tables  [tableCount]*replicated.Table[string, *row]
	writing sync.Mutex // makes the check of a limit and the change that it allows one step
	parts   sync.Map   // the cached parts of tenants' links: partKey to cachedPart
}

// Load reads the stored rows, adds their tables to tables and registers the handlers for other members' requests. The
// first table of tables must be the policies.
func Load(tables *replicated.Sync, c Config) (*Store, error) {
	s := &Store{cfg: c, sync: tables}
	stored, err := s.readDisk()
	if err != nil {
		return nil, err
	}
	for i := range s.tables {
		s.tables[i] = replicated.NewTable(tables, s.schema(i), stored[i])
	}
	cluster.Handle(c.Node, s.servePage)
	cluster.Handle(c.Node, s.receive)
	return s, nil
}

func (s *Store) readDisk() (stored [tableCount][]*row, err error) {
	if s.cfg.Disk == nil {
		return stored, nil
	}
	for _, kind := range []byte{kindLink, kindReport} {
		err := s.cfg.Disk.Rows([]byte{kind}, func(m *messages.Row) error {
			r, err := decodeRow(proto.CloneOf(m))
			if err == nil {
				stored[r.table] = append(stored[r.table], r)
			}
			return err
		})
		if err != nil {
			return stored, err
		}
	}
	return stored, nil
}

func (s *Store) schema(table int) replicated.Schema[string, *row] {
	key := func(r *row) string { return string(r.Key) }
	return replicated.Schema[string, *row]{
		Key: key, Cursor: key,
		Replaces: func(r, old *row) bool { return r.Replaces(old.Row) },
		Hash:     func(r *row) uint64 { return shard.SplitMix(hash(r.Key) + r.Version + r.Origin) },
		Expired:  (*row).expired,
		Commit:   s.commit,
		Request: func(after string, _ uint64) proto.Message {
			return &messages.ListConnectorRows{Table: uint32(table), After: []byte(after)}
		},
		Parse: func(answer any) (replicated.Page[*row], bool) { return parsePage(answer, table) },
		RemoteSum: func(first any) uint64 {
			if sums := first.(*messages.Policies).ConnectorTables; table < len(sums) {
				return sums[table]
			}
			return 0
		},
	}
}

func hash(b []byte) uint64 {
	h := fnv.New64a()
	_, _ = h.Write(b) // never fails
	return h.Sum64()
}

func (s *Store) commit(r *row, done func(error)) {
	switch {
	case s.cfg.Disk == nil || r.table == problemsTable:
		done(nil)
	case r.expired(s.cfg.Now()):
		s.cfg.Disk.DeleteRow(r.Row, done)
	default:
		s.cfg.Disk.CommitRow(r.Row, done)
	}
}

// Sums returns the checksums of the tables, which other members compare with their own. It returns nil if there are no
// rows.
func (s *Store) Sums() (sums []uint64) {
	for i, t := range s.tables {
		if sum := t.Sum(); sum != 0 {
			if sums == nil {
				sums = make([]uint64, tableCount)
			}
			sums[i] = sum
		}
	}
	return sums
}

func parsePage(answer any, table int) (page replicated.Page[*row], ok bool) {
	m, ok := answer.(*messages.ConnectorRows)
	list := m.GetRows()
	if len(list) > 0 && m.More {
		page.Next = string(list[len(list)-1].GetKey())
	}
	page.Rows = func(yield func(*row, error) bool) {
		for _, stored := range list {
			r, err := decodeRow(stored)
			if err == nil && r.table != table {
				err = messages.ErrBadRequest.With("the row belongs to another table")
			}
			if !yield(r, err) {
				return
			}
		}
	}
	return page, ok
}

func (s *Store) servePage(_ string, m *messages.ListConnectorRows, reply func(proto.Message)) {
	if m.Table >= tableCount {
		reply(messages.StatusOf(messages.ErrBadRequest.With("there is no such table of links or reports")))
		return
	}
	s.cfg.Node.Go(func() {
		page, more := replicated.PageAfter(s.tables[m.Table], string(m.After), func(r *row) (*messages.Row, error) { return r.Row, nil })
		reply(&messages.ConnectorRows{Rows: page, More: more})
	})
}

// receive merges the rows that another member has pushed. They all belong to one table.
func (s *Store) receive(_ string, m *messages.ConnectorRows, reply func(proto.Message)) {
	done := func(err error) {
		reply(&messages.ConnectorRowsStored{Error: messages.StatusOf(persistence.ClientError(err))})
	}
	if len(m.Rows) == 0 {
		done(nil)
		return
	}
	first, err := decodeRow(&messages.Row{Key: m.Rows[0].GetKey()})
	if err != nil {
		done(err)
		return
	}
	page, _ := parsePage(m, first.table)
	s.tables[first.table].Receive(page.Rows, done)
}

// put makes a row visible on this node, in place of the row that has its key. A nil value marks a removal. The caller
// must hold s.writing, and pass the row to spread afterwards.
func (s *Store) put(key []byte, value any) (*row, error) {
	stored := &messages.Row{Key: key, Version: uint64(s.cfg.Now().UnixMilli())}
	if value != nil {
		var err error
		if stored.Value, err = json.Marshal(value); err != nil {
			return nil, err
		}
		stored.Origin = hash(stored.Value) // decides between two writes of the same millisecond
	}
	if len(stored.Value) > MaxReportBytes {
		return nil, messages.ErrBadRequest.With(fmt.Sprintf("the report needs more than %d KiB", MaxReportBytes>>10))
	}
	r, err := decodeRow(stored)
	if err != nil {
		return nil, err
	}
	if old := s.tables[r.table].Rows()[string(key)]; old != nil {
		r.Version = max(r.Version, old.Version+1)
	}
	s.tables[r.table].Merge(r)
	return r, nil
}

// spread stores rows of one table on all nodes, and waits as [replicated.Sync.Spread] does. After an error the rows are
// in force on this node, and reach the others later.
func (s *Store) spread(ctx context.Context, rows ...*row) error {
	if len(rows) == 0 {
		return nil
	}
	msg := &messages.ConnectorRows{}
	for _, r := range rows {
		msg.Rows = append(msg.Rows, r.Row)
	}
	return s.sync.Spread(ctx, cluster.DirectoryProtocol, msg, func() error {
		result := make(chan error, 1)
		s.tables[rows[0].table].Store(rows, func(err error) { result <- err })
		select {
		case err := <-result:
			return persistence.ClientError(err)
		case <-ctx.Done():
			return messages.ErrTimeout
		}
	})
}

// remove replaces rows of one table with marks of their removal, on all nodes.
func (s *Store) remove(ctx context.Context, rows ...*row) (err error) {
	marks := make([]*row, len(rows))
	s.writing.Lock()
	for i := 0; i < len(rows) && err == nil; i++ {
		marks[i], err = s.put(rows[i].Key, nil)
	}
	s.writing.Unlock()
	if err != nil {
		return err
	}
	return s.spread(ctx, marks...)
}
