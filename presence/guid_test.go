package presence

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

var orgMRI = regexp.MustCompile(`^8:orgid:[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// Every byte of a normalised MRI is replaced by every other value. The result must be accepted exactly if it is still
// normalised, and must then round-trip.
func TestOrgID(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		var id [16]byte
		for i := range id {
			id[i] = byte(r.Uint32())
		}
		mri := OrgMRI(id)
		if want := fmt.Sprintf("8:orgid:%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:]); mri != want {
			t.Fatalf("%x is named %s, want %s", id, mri, want)
		}
		if back, ok := OrgID(mri); !ok || back != id {
			t.Fatalf("%s is read as %x, %v", mri, back, ok)
		}
		for at := range len(mri) {
			other := mri[:at] + string([]byte{byte(r.Uint32())}) + mri[at+1:]
			got, ok := OrgID(other)
			if ok != orgMRI.MatchString(other) || ok && OrgMRI(got) != other {
				t.Fatalf("%q is read as %x, %v", other, got, ok)
			}
		}
	}
	for _, s := range []string{"", "8:orgid:", "8:orgid:" + guid[1:], "8:orgid:" + guid + "0", "8:x"} {
		if _, ok := OrgID(s); ok {
			t.Errorf("%q is taken for the name of a work user", s)
		}
	}
}

func TestValidUsers(t *testing.T) {
	for mri, want := range map[string]bool{
		"8:orgid:" + guid: true, "8:live:x": true, "4:+15550100": true,
		"8:orgid:" + strings.ToUpper(guid): false, "8:ORGID:" + guid: false, "8:orgid:x": false, "x": false, "": false,
	} {
		if got := (UserID{tenantA, mri}).Valid(); got != want {
			t.Errorf("%q: %v", mri, got)
		}
		if (UserID{MRI: mri}).Valid() {
			t.Errorf("%q without a tenant is valid", mri)
		}
	}
}

func BenchmarkCheckWatch(b *testing.B) {
	targets := make([]UserID, 100)
	for i := range targets {
		targets[i] = UserID{tenantA, OrgMRI([16]byte{14: byte(i >> 8), 15: byte(i)})}
	}
	e := Element{Key: WatchKey("phone"), Value: NewWatch(targets)}
	for b.Loop() {
		if err := e.Check(); err != nil {
			b.Fatal(err)
		}
	}
}
