package run

import (
	"testing"

	sdk "rollcall/client"
	"rollcall/presence"
)

func TestTheDevicesOfAReadAreJudged(t *testing.T) {
	connected := sdk.DeviceUse{Device: presence.Mobile, Availability: presence.Busy, Connected: true}
	doubted := sdk.DeviceUse{Device: presence.Mobile, Availability: presence.Busy}
	away := sdk.DeviceUse{Device: presence.Mobile, Availability: presence.Away}
	desktop := sdk.DeviceUse{Device: presence.Desktop, Availability: presence.Busy, Connected: true}
	for name, tt := range map[string]struct {
		before, after deviceState
		shown         []sdk.DeviceUse
		right         bool
	}{
		"connected":                    {answered, answered, []sdk.DeviceUse{connected}, true},
		"doubted at a node that works": {answered, answered, []sdk.DeviceUse{doubted}, false},
		"doubted at a silent node":     {socketOpen, socketOpen, []sdk.DeviceUse{doubted}, true},
		"missing at a silent node":     {socketOpen, socketOpen, nil, false},
		"in the background":            {inBackground, inBackground, []sdk.DeviceUse{away}, true},
		"busy in the background":       {inBackground, inBackground, []sdk.DeviceUse{doubted}, false},
		"back during the read":         {inBackground, changing, []sdk.DeviceUse{connected}, true},
		"not yet there":                {changing, changing, nil, true},
		"a device that she lacks":      {answered, answered, []sdk.DeviceUse{desktop, connected}, false},
	} {
		before, after := []standing{{kind: presence.Mobile, state: tt.before}}, []standing{{kind: presence.Mobile, state: tt.after}}
		if got := showsDevices(&sdk.DevicePresence{Devices: tt.shown, DevicesKnown: true}, before, after); got != tt.right {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
