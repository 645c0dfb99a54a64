package policy

import (
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"rollcall/cluster/order"
	"rollcall/cluster/topology"
	"rollcall/persistence/storetest"
	"rollcall/persistence/table/tabletest"
	"rollcall/presence"
	"rollcall/test/testkit"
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
	full.Rules.IdleAfter, full.Rules.AwayAfter, full.Grace, full.ChangeInterval, full.History = 1e9, 2e9, 3e9, 4e9, 5e9
	full.Background = 6e9
	if stored, err := parse(policyRow(full)); err != nil || !reflect.DeepEqual(stored, full) {
		t.Errorf("%+v is stored as %+v, %v", full, stored, err)
	}
}

func TestSettingsOfTwoSidesMerge(t *testing.T) {
	type write struct {
		side   int
		how    string // "edit", "whole", or "old" for a policy without rows, as a restore stores it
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
		"a restored policy":    {[]write{{0, "edit", optIn, nil}, {0, "edit", grace, nil}, {0, "old", optOut, nil}}, false},
		"an edit follows that": {[]write{{0, "edit", optOut, []string{"optIn"}}, {0, "old", optIn, nil}, {0, "edit", grace, nil}}, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			net, tenant := tabletest.NewNet(t), presence.TenantID{1}
			nodes := []*tabletest.Node{net.Open("n1"), net.Open("n2")}
			var sides []*Policies
			for _, x := range nodes {
				p, err := Load(x.Table, storetest.New(1, time.Now), func(presence.TenantID) {})
				testkit.Must(t, err)
				sides = append(sides, p)
				tabletest.Meet(x)
			}
			for _, w := range tt.writes {
				time.Sleep(time.Second)
				ctx, p := t.Context(), sides[w.side].Get(tenant)
				if w.how == "edit" {
					ctx = NewContext(ctx, w.names)
				}
				w.change(&p)
				p.Version = order.VersionAt(time.Now())
				if side := sides[w.side]; w.how == "old" {
					testkit.Must(t, side.rows.Merge(ctx, policyRow(p)))
				} else {
					testkit.Must(t, side.Edit(tenant, NamesFromContext(ctx)).Write(ctx, p))
				}
			}
			for range 2 {
				tabletest.Meet(nodes...)
				synctest.Wait()
			}
			if a, b := sides[0].Get(tenant), sides[1].Get(tenant); !reflect.DeepEqual(a, b) || a.Rules.OptIn != tt.optIn || a.Grace != time.Minute {
				t.Errorf("%s: got %+v and %+v", name, a, b)
			}
		})
	}
}

func TestOptInHoldsAtEveryMomentOfAHeal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, tenant := tabletest.NewNet(t), presence.TenantID{1}
		one, two := net.Open("n1"), net.Open("n2")
		var strict *Policies
		strict, err := Load(one.Table, storetest.New(1, time.Now), func(presence.TenantID) {
			if !strict.Get(tenant).Rules.OptIn {
				t.Error("a policy without opt-in has come into force")
			}
		})
		testkit.Must(t, err)
		other := open(t, two, Defaults{Policy: presence.Policy{History: time.Hour}, Names: []string{"history"}})
		tabletest.Meet(one)
		tabletest.Meet(two)
		write(t, strict, tenant, func(p *presence.Policy) { p.Rules.OptIn, p.History = true, 0 }, "optIn", "history")
		for range 2 {
			write(t, other, tenant, func(p *presence.Policy) { p.Grace = time.Minute }, "grace")
		}
		testkit.Must(t, one.Fill(t.Context(), topology.Member{ID: "n2", Protocol: topology.CurrentProtocol})) // before the other side has combined anything
		tabletest.Meet(one, two)
		synctest.Wait()
		if got := other.Get(tenant); !reflect.DeepEqual(got, strict.Get(tenant)) || got.Grace != time.Minute || got.History != 0 {
			t.Errorf("got %+v and %+v", got, strict.Get(tenant))
		}
	})
}

func TestPolicyFollowsFromItsSettingsAfterACrash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x, tenant := tabletest.Lone(t), presence.TenantID{1}
		write(t, open(t, x, Defaults{}), tenant, func(p *presence.Policy) { p.Rules.OptIn = true }, "optIn")
		x.Reopen()
		if got := open(t, x, Defaults{}).Get(tenant); !got.Rules.OptIn { // the store of whole policies is empty
			t.Errorf("got %+v", got)
		}
	})
}

// Release 1.0.0 writes the whole policy first, and then the settings with a head that has no policy.
func TestSettingsOfTheReleaseBeforeCombine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, old := open(t, tabletest.Lone(t), Defaults{}), presence.DefaultPolicy(presence.TenantID{1})
		write(t, p, old.Tenant, func(p *presence.Policy) { p.Rules.OptIn = true }, "optIn")
		old.Grace, old.Version = time.Minute, order.VersionAt(time.Now())
		head := settingRow(headKey(old.Tenant), old.Version, presence.DefaultPolicy(old.Tenant))
		testkit.Must(t, p.settings.Merge(t.Context(), head, settingRow(settingKey(old.Tenant, 8), old.Version, settings[8].only(&old))))
		testkit.Must(t, p.rows.Merge(t.Context(), policyRow(old)))
		synctest.Wait()
		if got := p.Get(old.Tenant); !got.Rules.OptIn || got.Grace != time.Minute {
			t.Errorf("got %+v", got)
		}
	})
}
