package messages

import (
	"fmt"
	"slices"

	"rollcall/presence"
)

const idSize = 16 // of a UUID

// FromUsers is the message form of a list, in its order: 16 bytes for each user
// named by a UUID.
func FromUsers(us []presence.UserID) []*UserRun {
	var (
		runs []*UserRun
		last presence.TenantID
	)
	for i, u := range us {
		id, named := presence.OrgID(u.MRI)
		if i == 0 || u.Tenant != last || !named || len(runs[len(runs)-1].Orgids) == 0 {
			run := &UserRun{}
			if i == 0 || u.Tenant != last {
				last = u.Tenant
				run.Tenant = slices.Clone(last[:])
			}
			if !named {
				run.Mri = u.MRI
			}
			runs = append(runs, run)
		}
		if named {
			run := runs[len(runs)-1]
			if run.Orgids == nil {
				run.Orgids = make([]byte, 0, idSize*(len(us)-i))
			}
			run.Orgids = append(run.Orgids, id[:]...)
		}
	}
	return runs
}

// ToUsers reads a list of users; the first bad one fails it with ErrBadID. The names share their memory: a
// caller that keeps one of them for long clones it.
func ToUsers(runs []*UserRun) ([]presence.UserID, error) {
	n := 0
	for _, r := range runs {
		n += max(1, len(r.GetOrgids())/idSize)
	}
	out := make([]presence.UserID, 0, n)
	var tenant presence.TenantID
	for i, r := range runs {
		switch size := len(r.GetTenant()); {
		case size == len(tenant):
			tenant = presence.TenantID(r.Tenant)
		case size != 0 || i == 0:
			return nil, fmt.Errorf("%w: tenant of %d bytes", presence.ErrBadID, size)
		}
		switch size := len(r.GetOrgids()); {
		case size%idSize != 0 || size > 0 && r.Mri != "":
			return nil, fmt.Errorf("%w: UUIDs of %d bytes with MRI %q", presence.ErrBadID, size, r.Mri)
		case size == 0:
			mri, err := presence.ParseMRI(r.GetMri())
			if err != nil {
				return nil, err
			}
			out = append(out, presence.UserID{Tenant: tenant, MRI: mri})
		}
		out = presence.AppendOrgUsers(out, tenant, r.GetOrgids())
	}
	return out, nil
}
