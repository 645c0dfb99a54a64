package policy

import (
	"errors"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"rollcall/internal/base/order"
	"rollcall/internal/replicated/replicatedtest"
	"rollcall/internal/testkit"
	"rollcall/messages"
	"rollcall/persistence/storetest"
	"rollcall/presence"
)

func TestEveryFieldBelongsToASetting(t *testing.T) {
	var fill func(reflect.Value)
	fill = func(v reflect.Value) {
		switch {
		case v.Kind() == reflect.Struct:
			for i := range v.NumField() {
				fill(v.Field(i))
			}
		case v.Kind() == reflect.Slice:
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		case v.Kind() == reflect.Bool:
			v.SetBool(true)
		case v.Kind() == reflect.String:
			v.SetString("x")
		case v.CanInt():
			v.SetInt(1)
		case v.CanUint():
			v.SetUint(1)
		}
	}
	var full presence.Policy
	fill(reflect.ValueOf(&full).Elem())
	copied := presence.Policy{Version: full.Version}
	for _, s := range settings {
		s.copy(&copied, &full)
	}
	if !reflect.DeepEqual(copied, full) {
		t.Errorf("got %+v, want %+v", copied, full)
	}
}

func TestSettingsOfTwoSidesMerge(t *testing.T) {
	type write struct {
		side   int
		how    string // "edit", "whole", or "old" for a write through an earlier release
		change func(*presence.Policy)
		names  []string
	}
	optIn, grace := func(p *presence.Policy) { p.Rules.OptIn = true }, func(p *presence.Policy) { p.Grace = time.Minute }
	optOut, nothing := func(p *presence.Policy) { p.Rules.OptIn = false }, func(*presence.Policy) {}
	for name, tt := range map[string]struct {
		writes []write
		optIn  bool
	}{
		"different settings":   {[]write{{0, "edit", optIn, nil}, {1, "edit", grace, nil}}, true},
		"an edit after all":    {[]write{{0, "whole", optIn, nil}, {1, "edit", grace, nil}}, true},
		"all after an edit":    {[]write{{0, "edit", optIn, nil}, {1, "whole", grace, nil}}, false},
		"a stated value":       {[]write{{0, "edit", optIn, nil}, {0, "edit", grace, nil}, {1, "edit", nothing, []string{"OPTIN"}}}, false},
		"an earlier release":   {[]write{{0, "edit", optIn, nil}, {0, "edit", grace, nil}, {0, "old", optOut, nil}}, false},
		"an edit follows that": {[]write{{0, "edit", optOut, []string{"optIn"}}, {0, "old", optIn, nil}, {0, "edit", grace, nil}}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			net, tenant := replicatedtest.NewNet(t), presence.TenantID{1}
			nodes := []*replicatedtest.Node{net.Open("n1"), net.Open("n2")}
			var sides []*Policies
			for _, x := range nodes {
				p, err := Load(x.Table, storetest.New(1, time.Now), func(presence.TenantID) {})
				testkit.Must(t, err)
				sides = append(sides, p)
				replicatedtest.Meet(x)
			}
			for _, w := range tt.writes {
				time.Sleep(time.Second)
				ctx, p := t.Context(), sides[w.side].Get(tenant)
				if w.how == "edit" {
					ctx = NewContext(ctx, Edit{p, w.names})
				}
				w.change(&p)
				p.Version = order.VersionAt(time.Now())
				wire, err := messages.FromPolicy(p)
				if testkit.Must(t, errors.Join(err, sides[w.side].rows.Merge(ctx, Row(wire)))); w.how != "old" {
					testkit.Must(t, sides[w.side].WriteSettings(ctx, &p))
				}
			}
			for range 2 {
				replicatedtest.Meet(nodes...)
				synctest.Wait()
			}
			if a, b := sides[0].Get(tenant), sides[1].Get(tenant); !reflect.DeepEqual(a, b) || a.Rules.OptIn != tt.optIn || a.Grace != time.Minute {
				t.Errorf("%s: got %+v and %+v", name, a, b)
			}
		})
	}
}
