package oldnodes

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"hash/fnv"
	"strings"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster"
	"rollcall/internal/replicated"
	"rollcall/internal/replicated/apikey"
	"rollcall/internal/replicated/connectorstore"
	"rollcall/internal/replicated/cookiekeys"
	"rollcall/internal/replicated/policy"
	"rollcall/internal/replicated/revocation"
	"rollcall/limit"
	"rollcall/messages"
	"rollcall/presence"
	"rollcall/shard"
)

// Earlier releases have 32 tables of API keys and 32 of links. Their tables of reports and problems follow the latter.
const (
	keyTables     = len(messages.APIKeyAlphabet)
	reportsTable  = connectorstore.Parts
	problemsTable = connectorstore.Parts + 1
	maxTables     = connectorstore.Parts + 2
)

// tableOf returns the number of the table that has a valid row.
func tableOf(key []byte) int {
	switch key[0] {
	case apikey.Prefix:
		return max(strings.IndexByte(messages.APIKeyAlphabet, key[min(1+len(messages.APIKeyPrefix), len(key)-1)]), 0)
	case connectorstore.LinkPrefix:
		return connectorstore.PartOf(key)
	case connectorstore.ReportPrefix:
		return reportsTable
	case connectorstore.ProblemsPrefix:
		return problemsTable
	}
	return 0
}

// connectorPrefix returns the kind of the rows in a table of links or reports.
func connectorPrefix(table int) byte {
	switch table {
	case reportsTable:
		return connectorstore.ReportPrefix
	case problemsTable:
		return connectorstore.ProblemsPrefix
	}
	return connectorstore.LinkPrefix
}

// hash returns a row's share in the checksum of its table.
func hash(item *replicated.Item) uint64 {
	h := fnv.New64a()
	switch item.Key[0] {
	case policy.Prefix:
		return shard.SplitMix(presence.UserID{Tenant: item.Decoded.(*policy.Compiled).Tenant}.Hash() ^ shard.SplitMix(item.Version))
	case revocation.Prefix:
		return replicated.Hash(item.Value)
	case cookiekeys.Prefix:
		return shard.SplitMix(cookiekeys.Of(item).Id)
	case apikey.Prefix:
		key := apikey.Of(item)
		_, _ = h.Write(append([]byte(key.Id), key.Hash...)) // never fails
		return shard.SplitMix(h.Sum64() + uint64(key.Revoked))
	}
	_, _ = h.Write(item.Key)
	return shard.SplitMix(h.Sum64() + item.Version + item.Origin)
}

// cachedSums holds the checksums of a kind's tables, as of one checksum of its section.
type cachedSums struct {
	section uint64
	tables  [maxTables]uint64
}

// sum returns the checksum of one table.
func (t *Translator) sum(prefix byte, table int) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	s, c := t.section(prefix), t.sums[prefix]
	if current := s.Sum(); c.section != current {
		c = cachedSums{section: current}
		for item := range s.Scan(nil) {
			c.tables[tableOf(item.Key)] += hash(item)
		}
		if t.sums == nil {
			t.sums = map[byte]cachedSums{}
		}
		t.sums[prefix] = c
	}
	return c.tables[table]
}

// serveSmall answers a request about any kind but the directory.
func (t *Translator) serveSmall(ctx context.Context, _ string, request proto.Message) (proto.Message, error) {
	switch m := request.(type) {
	case *messages.PolicyDigest:
		return t.digest(m), nil
	case *messages.ListRevocations:
		return t.page(revocation.Prefix, 0, append([]byte{revocation.Prefix}, m.After...)), nil
	case *messages.ListAPIKeys:
		return t.page(apikey.Prefix, int(m.Partition), append([]byte{apikey.Prefix}, m.After...)), nil
	case *messages.ListCookieKeys:
		return t.page(cookiekeys.Prefix, 0, nil), nil
	case *messages.ListConnectorRows:
		return t.page(connectorPrefix(int(m.Table)), int(m.Table), m.After), nil
	}
	prefix, rows, _ := rowsOf(request)
	err := t.section(prefix).Merge(ctx, rows...)
	if err == nil {
		err = t.section(prefix).Flush(ctx)
	}
	switch status := messages.StatusOf(err); prefix {
	case policy.Prefix:
		return &messages.PoliciesStored{Error: status}, nil
	case apikey.Prefix:
		return &messages.APIKeysStored{Error: status}, nil
	case cookiekeys.Prefix:
		return &messages.CookieKeys{}, nil
	default:
		return &messages.ConnectorRowsStored{Error: status}, nil
	}
}

// digest answers with the checksums of all tables, and with a page of policies if those differ.
func (t *Translator) digest(m *messages.PolicyDigest) *messages.Policies {
	answer := &messages.Policies{}
	if len(m.After) > 0 || m.Sum != t.sum(policy.Prefix, 0) {
		answer = t.page(policy.Prefix, 0, append([]byte{policy.Prefix}, m.After...)).(*messages.Policies)
	}
	answer.Revocations, answer.CookieKeys = t.sum(revocation.Prefix, 0), t.sum(cookiekeys.Prefix, 0)
	for i := range keyTables {
		answer.ApiKeys = append(answer.ApiKeys, t.sum(apikey.Prefix, i))
	}
	for i := range maxTables {
		answer.ConnectorTables = append(answer.ConnectorTables, t.sum(connectorPrefix(i), i))
	}
	return answer
}

// page returns as many of a table's rows after a key as fit into one message.
func (t *Translator) page(prefix byte, table int, after []byte) proto.Message {
	s, room := t.section(prefix), limit.Page{Room: cluster.PageBytes}
	var items []*replicated.Item
	for item := range s.Scan(nil) {
		if bytes.Compare(item.Key, after) <= 0 || tableOf(item.Key) != table || s.Expired(item) {
			continue
		}
		if !room.Take(item.SizeVT()) {
			return listOf(prefix, items, true)
		}
		items = append(items, item)
	}
	return listOf(prefix, items, false)
}

// fetchSmall merges a member's tables whose checksums differ from this node's.
func (t *Translator) fetchSmall(ctx context.Context, member string) error {
	last, err := t.fetchTable(ctx, member, func(after []byte) proto.Message {
		return &messages.PolicyDigest{Sum: t.sum(policy.Prefix, 0), After: after[1:]}
	})
	sums, ok := last.(*messages.Policies)
	if !ok {
		return cmp.Or(err, error(errMalformed))
	}
	fetch := func(prefix byte, table int, sum uint64, request func(after []byte) proto.Message) {
		if err == nil && sum != 0 && table < maxTables && sum != t.sum(prefix, table) {
			_, err = t.fetchTable(ctx, member, request)
		}
	}
	fetch(revocation.Prefix, 0, sums.Revocations, func(after []byte) proto.Message { return &messages.ListRevocations{After: after[1:]} })
	fetch(cookiekeys.Prefix, 0, sums.CookieKeys, func([]byte) proto.Message { return &messages.ListCookieKeys{} })
	for i, sum := range sums.ApiKeys {
		fetch(apikey.Prefix, i, sum, func(after []byte) proto.Message {
			return &messages.ListAPIKeys{Partition: uint32(i), After: string(after[1:])}
		})
	}
	for i, sum := range sums.ConnectorTables {
		fetch(connectorPrefix(i), i, sum, func(after []byte) proto.Message { return &messages.ListConnectorRows{Table: uint32(i), After: after} })
	}
	return err
}

// fetchTable merges one table page by page, and returns the last answer. request gets the key of the last row so far, or
// a zero byte.
func (t *Translator) fetchTable(ctx context.Context, member string, request func(after []byte) proto.Message) (proto.Message, error) {
	for after := []byte{0}; ; {
		answer, err := ask[proto.Message](ctx, t, member, request(after))
		if err != nil {
			return nil, err
		}
		prefix, rows, more := rowsOf(answer)
		if prefix == 0 {
			return nil, errMalformed
		}
		if err := t.section(prefix).Merge(ctx, rows...); err != nil && !errors.Is(err, replicated.ErrSkipped) {
			return nil, err
		}
		if !more || len(rows) == 0 {
			return answer, nil
		}
		after = rows[len(rows)-1].GetKey()
	}
}
