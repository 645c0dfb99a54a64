package presence

import "testing"

// The spellings are those of stores and of messages between nodes, and must not change.
func TestKindsOfStoredKeys(t *testing.T) {
	const reserved = "block/ffffffff-ffff-ffff-ffff-ffffffffffff/"
	bert := UserID{Tenant: TenantID{15: 1}, MRI: "8:orgid:00000000-0000-0000-0000-000000000002"}
	for _, c := range []struct {
		key          Key
		stored, kind string
		choice       bool
	}{
		{BlockKey(bert), "block/" + bert.String(), KindBlock, true},
		{FavouriteKey(bert), reserved + "8:favourite:" + bert.Tenant.String() + ":" + bert.MRI, KindFavourite, true},
		{PlanKey("p"), reserved + "8:setting:plan-p", KindPlan, true},
		{WorkingHoursKey, reserved + "8:setting:workinghours", KindWorkingHours, true},
		{AgreedKey, reserved + "8:setting:agreed", KindConsent, true},
		{LastSeenKey, reserved + "8:lastseen", KindLastSeen, true},
		{ErasedKey, reserved + "8:erased", KindErasure, true},
		{settingKey("new"), reserved + "8:setting:new", KindLaterSetting, true},
		{KeyedCalendarKey("work"), reserved + "8:setting:calendar:work", KindKeyedCalendar, false},
		{SessionKey("laptop"), "session/laptop", KindSession, false},
	} {
		if string(c.key) != c.stored || c.key.Kind() != c.kind || c.key.Choice() != c.choice {
			t.Errorf("%s is a %s (a choice: %t), want %+v", c.key, c.key.Kind(), c.key.Choice(), c)
		}
		if u, ok := c.key.Target(); ok != (c.kind == KindBlock || c.kind == KindFavourite) || ok && u != bert {
			t.Errorf("the target of %s is %v, %t", c.key, u, ok)
		}
	}
}
