package actors

import (
	"testing"

	"rollcall/presence"
)

func TestVerdictsOfPublishes(t *testing.T) {
	stamp := func(v presence.Version) presence.Stamp { return presence.Stamp{Version: v, Node: 1} }
	late := presence.MaxAhead.Milliseconds()
	device := func(change func(*knownDevice)) knownDevice {
		d := knownDevice{gateway: "a", attached: 100, published: 7, alive: true, stamp: stamp(5), receivedAt: 50}
		if change != nil {
			change(&d)
		}
		return d
	}
	for _, c := range []struct {
		name    string
		publish publishOrigin
		device  knownDevice
		delayed bool
		want    verdict
	}{
		{"the first word of a device", publishOrigin{gateway: "a", id: 1, session: true}, knownDevice{}, false, applyPublish},
		{"the next one", publishOrigin{gateway: "a", attached: 100, id: 8, receivedAt: 60, session: true}, device(nil), false, applyPublish},
		{"an application, which has no gateway", publishOrigin{session: true}, device(nil), true, applyPublish},
		{"the same publish twice", publishOrigin{gateway: "a", id: 7, session: true}, device(nil), false, repeatedPublish},
		{"one that a later one has overtaken", publishOrigin{gateway: "a", id: 6, session: true}, device(nil), false, repeatedPublish},

		{"a lease of a gateway that the device has left", publishOrigin{gateway: "b", attached: 100, onlyLeases: true}, device(nil), false, repeatedPublish},
		{"a lease of one that it has come to", publishOrigin{gateway: "b", attached: 101, onlyLeases: true}, device(nil), false, applyPublish},

		{"late from a gateway that the device has left", publishOrigin{gateway: "b", attached: 99, receivedAt: 49, session: true}, device(nil), false, stalePublish},
		{"said there after what is known", publishOrigin{gateway: "b", attached: 99, receivedAt: 51, session: true}, device(nil), false, applyPublish},
		{"on a connection that must be over", publishOrigin{gateway: "b", attached: 99 - late, receivedAt: 51, session: true}, device(nil), false, stalePublish},
		{"of something else than the session", publishOrigin{gateway: "b", attached: 99, receivedAt: 49}, device(nil), false, applyPublish},
		{"when the session has ended", publishOrigin{gateway: "b", attached: 99, receivedAt: 49, session: true}, device(func(d *knownDevice) { d.alive = false }), false, applyPublish},
		{"late from its gateway", publishOrigin{gateway: "a", id: 8, receivedAt: 49, session: true}, device(nil), false, applyPublish},
		{"late from its gateway after this process was stopped", publishOrigin{gateway: "a", id: 8, receivedAt: 49, session: true}, device(nil), true, stalePublish},

		{"a lease of a session that is not known", publishOrigin{gateway: "a", id: 8, onlyLeases: true, stamp: stamp(6)}, device(nil), false, unknownSession},
		{"a lease of the session that is known", publishOrigin{gateway: "a", id: 8, onlyLeases: true, stamp: stamp(5)}, device(nil), false, applyPublish},
		{"that session said again", publishOrigin{gateway: "a", id: 8, republished: true, session: true, stamp: stamp(6)}, device(nil), true, restoreSession},
		{"a living session said again", publishOrigin{gateway: "a", id: 8, republished: true, session: true, stamp: stamp(5)}, device(nil), false, repeatedPublish},
		{"an ended one said again", publishOrigin{gateway: "a", id: 8, republished: true, session: true, stamp: stamp(5)}, device(func(d *knownDevice) { d.alive = false }), true, applyPublish},
	} {
		if got := judge(&c.publish, &c.device, c.delayed); got != c.want {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
	}
}
