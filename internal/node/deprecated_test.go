package node_test

import (
	"context"
	"testing"

	"rollcall/gateway/gatewaytest"
	"rollcall/internal/directory"
	"rollcall/internal/replicated/apikey"
	"rollcall/internal/testkit"
	"rollcall/presence"
)

func TestEachKindOfDataCanStillBeErasedByItself(t *testing.T) {
	f, ctx := gatewaytest.Start(t, gatewaytest.Options{}).Front, t.Context()
	keys, links, ada := f.Actors.Keys(), f.Actors.Connectors(), presence.UserID{Tenant: presence.TenantID{1}, MRI: "8:ada"}
	testkit.Must(t, f.Directory.SetEnabled(ctx, ada.Tenant, true))
	_, err := f.Directory.Apply(ctx, ada.Tenant, directory.Change{People: []directory.Person{{User: ada, Source: directory.CSV}}})
	testkit.Must(t, err)
	_, _, err = keys.Create(ctx, apikey.Spec{Tenant: ada.Tenant, Owner: ada.MRI, Name: "lamp"})
	testkit.Must(t, err)
	_, err = links.AddLink(ctx, ada, "https://example.com/a.ics")
	if testkit.Must(t, err); keys.Sums() == nil || links.Sums() == nil {
		t.Error("a checksum is missing")
	}
	for i, erase := range []func(context.Context, presence.UserID) (bool, error){f.Directory.Erase, keys.Erase, links.Erase} {
		for _, want := range []bool{true, false} {
			if found, err := erase(ctx, ada); found != want || err != nil {
				t.Errorf("method %d: got %t, %v; want %t", i, found, err, want)
			}
		}
	}
}
