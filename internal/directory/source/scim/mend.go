package scim

import (
	"bytes"
	"context"
	"encoding/json"
	"slices"

	"rollcall/internal/directory"
	"rollcall/presence"
)

// mendedAtOnce bounds the time for which Mend holds up other writes.
const mendedAtOnce = 50

// Mend rewrites the entries of a tenant in which an earlier release has shown private numbers or addresses. It changes no
// attribute, so it loses against any write of the provider. It returns the number of entries.
func Mend(ctx context.Context, store directory.Store, tenant presence.TenantID) (count int, err error) {
	page, _ := store.Of(tenant).People(directory.Query{Source: directory.SCIM, Inactive: true, Match: func(p directory.Person) bool {
		return ctx.Err() == nil && outdated(&p) != nil
	}}) // such a query cannot fail
	for some := range slices.Chunk(page.Items, mendedAtOnce) {
		summary, err := store.Update(ctx, tenant, func(s *directory.Snapshot) (change directory.Change, err error) {
			for i := range some {
				p, _ := s.Person(some[i].User)
				if resource := outdated(&p); resource != nil {
					if p, err = entryLike(&p, resource); err == nil {
						change.People = append(change.People, p)
					}
				}
			}
			return change, nil
		})
		if count += summary.Updated; err != nil {
			return count, err
		}
	}
	return count, ctx.Err()
}

// outdated returns the stored resource of an entry if the entry shows something that fieldsOf leaves out, and otherwise
// nil.
func outdated(p *directory.Person) (resource object) {
	if p.Source != directory.SCIM {
		return nil
	}
	unpack(p, func(text []byte) {
		count := func(part string) int { return bytes.Count(text, []byte(part)) }
		if count(`ype":`)+count(`YPE":`) > count(`"type":"work"`)+count(`"type":"mobile"`) { // decoding everybody takes seconds
			_ = json.Unmarshal(text, &resource) // leaves it nil
		}
	})
	if resource == nil {
		return nil
	}
	want := fieldsOf(resource)
	want.User = p.User
	want, err := want.Clean()
	if err != nil || want.Mail == p.Mail && want.Phone == p.Phone && want.Office == p.Office && slices.Equal(want.Addresses, p.Addresses) {
		return nil
	}
	resource.set("active", !p.Inactive)
	return resource
}
