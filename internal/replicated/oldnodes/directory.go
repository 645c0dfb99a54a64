package oldnodes

import (
	"context"

	"google.golang.org/protobuf/proto"

	"rollcall/internal/directory/dirstore"
	"rollcall/messages"
	"rollcall/presence"
)

// The messages about directories differ from those of the table only in naming a tenant instead of a section.

const tenantSize = len(presence.TenantID{})

func sectionOf(tenant []byte) []byte { return append([]byte{dirstore.Prefix}, tenant...) }

// serveDirectory answers a request about the directories.
func (t *Translator) serveDirectory(ctx context.Context, from string, request proto.Message) (proto.Message, error) {
	switch m := request.(type) {
	case *messages.DirectoryPush:
		request = &messages.PushRows{Section: sectionOf(m.Tenant), Rows: m.Rows, Store: true}
	case *messages.ListDirectoryBuckets:
		request = &messages.ListBuckets{Section: sectionOf(m.Tenant)}
	case *messages.FetchDirectoryRows:
		request = &messages.FetchRows{Section: sectionOf(m.Tenant), Buckets: convert(m.Buckets, func(b *messages.FetchDirectoryRows_Bucket) *messages.FetchRows_Bucket {
			return &messages.FetchRows_Bucket{Number: b.GetNumber(), Have: b.GetHave()}
		})}
	default:
		return t.roots(), nil
	}
	answer, err := t.Table.Serve(ctx, from, request)
	switch a := answer.(type) {
	case *messages.Buckets:
		return &messages.DirectoryBuckets{Sums: a.GetSums()}, err
	case *messages.FetchedRows:
		return &messages.DirectoryRows{Rows: a.GetRows(), Sums: a.GetSums()}, err
	}
	return &messages.DirectoryPushed{}, err
}

func (t *Translator) roots() *messages.DirectoryRoots {
	roots := &messages.DirectoryRoots{}
	for name, sum := range t.Table.Sums() {
		if name[0] == dirstore.Prefix {
			roots.Tenants, roots.Roots = append(roots.Tenants, name[1:]...), append(roots.Roots, sum)
		}
	}
	return roots
}

// askDirectory sends a request of the table that concerns the directories.
func (t *Translator) askDirectory(ctx context.Context, member string, request proto.Message) (any, error) {
	switch m := request.(type) {
	case *messages.PushRows:
		_, err := t.Node.RequestNode(ctx, member, &messages.DirectoryPush{Tenant: m.Section[1:], Rows: m.Rows})
		return &messages.RowsPushed{}, err
	case *messages.ListBuckets:
		a, err := ask[*messages.DirectoryBuckets](ctx, t, member, &messages.ListDirectoryBuckets{Tenant: m.Section[1:]})
		return &messages.Buckets{Sums: a.GetSums()}, err
	case *messages.FetchRows:
		a, err := ask[*messages.DirectoryRows](ctx, t, member, &messages.FetchDirectoryRows{
			Tenant: m.Section[1:], Buckets: convert(m.Buckets, func(b *messages.FetchRows_Bucket) *messages.FetchDirectoryRows_Bucket {
				return &messages.FetchDirectoryRows_Bucket{Number: b.Number, Have: b.Have}
			}),
		})
		return &messages.FetchedRows{Rows: a.GetRows(), Sums: a.GetSums()}, err
	}
	roots, err := ask[*messages.DirectoryRoots](ctx, t, member, t.roots())
	if err != nil {
		return nil, err
	}
	if len(roots.Tenants) != tenantSize*len(roots.Roots) {
		return nil, errMalformed
	}
	list := &messages.Sections{Sums: roots.Roots}
	for i := range roots.Roots {
		list.Names = append(list.Names, sectionOf(roots.Tenants[i*tenantSize:][:tenantSize]))
	}
	return list, nil
}
