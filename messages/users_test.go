package messages

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"rollcall/presence"
)

func TestListsOfUsersKeepTheirOrder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var list []presence.UserID
		for range rapid.IntRange(0, 30).Draw(t, "users") {
			u := presence.UserID{Tenant: presence.TenantID{byte(rapid.IntRange(1, 2).Draw(t, "tenant"))}}
			switch id := rapid.Uint64().Draw(t, "id"); rapid.IntRange(0, 4).Draw(t, "kind") {
			case 0:
				u.MRI = fmt.Sprintf("4:+%d", id)
			case 1:
				u.MRI = fmt.Sprintf("8:orgid:%08X-0000-4000-8000-%012x", uint32(id)|0xa0000000, 1) // not normalised
			default:
				u.MRI = fmt.Sprintf("8:orgid:%08x-ab01-4cde-8f23-%012x", uint32(id), id>>16)
			}
			list = append(list, u)
		}
		back, err := ToUsers(FromUsers(list))
		for i := range list {
			list[i].MRI, _ = presence.ParseMRI(list[i].MRI)
		}
		if err != nil || !slices.Equal(back, list) {
			t.Fatalf("%v became %v, %v", list, back, err)
		}
	})
}

func TestUsersOfOneTenantAreEncodedCompactly(t *testing.T) {
	list := make([]presence.UserID, 100)
	for i := range list {
		list[i] = presence.UserID{Tenant: tenant, MRI: fmt.Sprintf("8:orgid:ca401000-6c1f-4f0e-a9be-%012x", i)}
	}
	if size := proto.Size(&Watch{Targets: FromUsers(list)}); size > 1700 {
		t.Errorf("a hundred users take %d bytes", size)
	}
}

func TestBadListsOfUsers(t *testing.T) {
	good := &UserRun{Tenant: tenant[:], Orgids: make([]byte, 32)}
	for name, list := range map[string][]*UserRun{
		"no tenant":           {{Orgids: make([]byte, 16)}},
		"a short tenant":      {good, {Tenant: tenant[:15], Mri: "8:a"}},
		"nobody":              {good, {}},
		"nothing":             {good, nil},
		"half a UUID":         {good, {Orgids: make([]byte, 24)}},
		"a UUID and an MRI":   {good, {Orgids: make([]byte, 16), Mri: "8:a"}},
		"an MRI that is none": {good, {Mri: "x"}},
	} {
		if us, err := ToUsers(list); !errors.Is(err, presence.ErrBadID) {
			t.Errorf("%s: %v, %v", name, us, err)
		}
	}
}

func BenchmarkUsers(b *testing.B) {
	list := make([]presence.UserID, 100)
	for i := range list {
		list[i] = presence.UserID{Tenant: tenant, MRI: fmt.Sprintf("8:orgid:ca401000-6c1f-4f0e-a9be-%012x", i)}
	}
	var size int
	b.ReportAllocs()
	for b.Loop() {
		text, err := (&Watch{Targets: FromUsers(list)}).MarshalVT()
		var w Watch
		if err == nil {
			err = w.UnmarshalVT(text)
		}
		back, bad := ToUsers(w.Targets)
		if err = errors.Join(err, bad); err != nil || len(back) != len(list) || !bytes.Equal(w.Targets[0].Tenant, tenant[:]) {
			b.Fatal(err)
		}
		size = len(text)
	}
	b.ReportMetric(float64(size)/float64(len(list)), "bytes/user")
}
