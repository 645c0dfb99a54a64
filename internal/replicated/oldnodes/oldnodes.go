// Package oldnodes lets the replicated table work with members of releases up to 0.3.0, which had messages of their
// own for each kind of row. It translates in both directions, and keeps no rows itself.
//
// Those releases fetch a whole table when its checksum differs from theirs, so the checksums here must never change.
package oldnodes

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"rollcall/cluster"
	"rollcall/cluster/topology"
	"rollcall/internal/base/peerversion"
	"rollcall/internal/replicated"
	"rollcall/internal/replicated/apikey"
	"rollcall/internal/replicated/connectorstore"
	"rollcall/internal/replicated/cookiekeys"
	"rollcall/internal/replicated/policy"
	"rollcall/internal/replicated/revocation"
	"rollcall/messages"
)

// requestTimeout limits a request for one page.
const requestTimeout = 5 * time.Second

var errMalformed = messages.ErrBadRequest.With("a message of an earlier release is malformed")

// Translator connects one node's table to the members of earlier releases.
type Translator struct {
	Table *replicated.Table
	Node  *cluster.Node

	mu   sync.Mutex
	sums map[byte]cachedSums // by the prefix of a kind
}

// Register makes the node answer the requests of earlier releases.
func (t *Translator) Register() {
	cluster.HandleAll(t.Node, t.Table.Handler(t.serveSmall),
		&messages.PolicyDigest{}, &messages.Policies{}, &messages.ListRevocations{}, &messages.ListAPIKeys{}, &messages.APIKeys{},
		&messages.ListCookieKeys{}, &messages.CookieKeys{}, &messages.ListConnectorRows{}, &messages.ConnectorRows{})
	cluster.HandleAll(t.Node, t.Table.Handler(t.serveDirectory),
		&messages.DirectoryRoots{}, &messages.DirectoryPush{}, &messages.ListDirectoryBuckets{}, &messages.FetchDirectoryRows{})
}

// Ask is replicated.Config.AskPrevious. Asked for the sections, it fetches the small kinds and lists only the directories.
func (t *Translator) Ask(ctx context.Context, m topology.Member, request proto.Message) (any, error) {
	switch r := request.(type) {
	case *messages.ListSections:
		if err := t.fetchSmall(ctx, m.ID); err != nil || m.Protocol < peerversion.Directory {
			return &messages.Sections{}, err
		}
	case *messages.PushRows:
		if len(r.Section) == 1 {
			return &messages.RowsPushed{}, t.pushSmall(ctx, m.ID, r)
		}
	}
	return t.askDirectory(ctx, m.ID, request)
}

// ask sends a request that carries at most one page, and waits for an answer of type A.
func ask[A proto.Message](ctx context.Context, t *Translator, member string, request proto.Message) (A, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	answer, err := t.Node.RequestNode(ctx, member, request)
	a, ok := answer.(A)
	if !ok && err == nil {
		err = errMalformed
	}
	return a, err
}

func (t *Translator) section(prefix byte) *replicated.Section { return t.Table.Section(string(prefix)) }

// pushSmall sends the current rows of the pushed keys, one request for each table of the earlier release.
func (t *Translator) pushSmall(ctx context.Context, member string, push *messages.PushRows) error {
	prefix := push.Section[0]
	byTable := map[int][]*replicated.Item{}
	for _, r := range push.Rows {
		if item := t.section(prefix).Get(r.Key); item != nil {
			byTable[tableOf(item.Key)] = append(byTable[tableOf(item.Key)], item)
		}
	}
	for _, items := range byTable {
		for _, request := range pushesOf(prefix, items) {
			answer, err := ask[proto.Message](ctx, t, member, request)
			if stored, ok := answer.(interface{ GetError() *messages.Status }); ok && err == nil {
				err = stored.GetError().Err()
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func pushesOf(prefix byte, items []*replicated.Item) (requests []proto.Message) {
	if prefix != revocation.Prefix {
		return []proto.Message{listOf(prefix, items, false)}
	}
	for _, item := range items {
		question, _ := json.Marshal(item.Value) // bytes cannot fail
		requests = append(requests, &messages.Survey{Topic: "revoke", Question: question})
	}
	return requests
}

// listOf returns the message that carries rows of one table.
func listOf(prefix byte, items []*replicated.Item, more bool) proto.Message {
	switch prefix {
	case policy.Prefix:
		return &messages.Policies{More: more, Policies: convert(items, func(item *replicated.Item) *messages.Policy {
			p := &messages.Policy{}
			_ = p.UnmarshalVT(item.Value) // the table has decoded it before
			return p
		})}
	case revocation.Prefix:
		return &messages.Revocations{More: more, Revocations: convert(items, revocation.Of)}
	case apikey.Prefix:
		return &messages.APIKeys{More: more, Keys: convert(items, apikey.Of)}
	case cookiekeys.Prefix:
		return &messages.CookieKeys{Keys: convert(items, cookiekeys.Of)}
	}
	return &messages.ConnectorRows{More: more, Rows: convert(items, func(item *replicated.Item) *messages.Row { return item.Row })}
}

// rowsOf is the inverse of listOf. prefix is 0 if list is of another type.
func rowsOf(list proto.Message) (prefix byte, rows []*messages.Row, more bool) {
	switch m := list.(type) {
	case *messages.Policies:
		return policy.Prefix, convert(m.Policies, policy.Row), m.More
	case *messages.Revocations:
		return revocation.Prefix, convert(m.Revocations, revocation.Row), m.More
	case *messages.APIKeys:
		return apikey.Prefix, convert(m.Keys, apikey.Row), m.More
	case *messages.CookieKeys:
		return cookiekeys.Prefix, convert(m.Keys, cookiekeys.Row), false
	case *messages.ConnectorRows:
		for _, prefix := range []byte{connectorstore.ReportPrefix, connectorstore.ProblemsPrefix} {
			if len(m.Rows) > 0 && len(m.Rows[0].GetKey()) > 0 && m.Rows[0].Key[0] == prefix {
				return prefix, m.Rows, m.More
			}
		}
		return connectorstore.LinkPrefix, m.Rows, m.More
	}
	return 0, nil, false
}

func convert[A, B any](list []A, f func(A) B) []B {
	result := make([]B, len(list))
	for i, a := range list {
		result[i] = f(a)
	}
	return result
}
