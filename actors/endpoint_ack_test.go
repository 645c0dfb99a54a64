package actors

import (
	"testing"
	"testing/synctest"

	"rollcall/presence"
)

// postAck acknowledges at the endpoint's URL, as the clients of event streams do.
func (d *device) postAck(seq uint64) {
	d.t.Helper()
	l, err := d.w.Endpoint(d.key.User, d.welcome().Address)
	if err == nil {
		err = l.Ack(seq)
	}
	if err != nil {
		d.t.Fatal(err)
	}
	synctest.Wait()
}

func TestLateAckOfAnEarlierSessionEndsNoConnection(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
		d := w.connect(bob, "phone")
		d.add(alice)
		d.postAck(17)
		if d.reason() != 0 {
			t.Fatalf("closed with %v", d.reason())
		}
		if err := d.link.Ack(17); err != nil {
			t.Fatal(err)
		}
		if synctest.Wait(); d.reason() != CloseProtocol {
			t.Errorf("the same on the connection itself: closed with %v", d.reason())
		}
	})
}

func TestLateAckOfAnEarlierSessionLosesNoChange(t *testing.T) {
	virtually(t, func(t *testing.T, w *world, _ *memoryStore) {
		d := w.connect(bob, "phone")
		d.add(alice)
		synctest.Wait()
		d.postAck(1)
		d.link.Closed()
		if d.again(); !d.welcome().Resumed {
			t.Fatal("a client that has all it acknowledged was not resumed")
		}

		d.setDeaf(true)
		w.publish(alice, w.busy())
		synctest.Wait()
		d.postAck(2) // of a batch that is lost with the connection
		d.link.Closed()
		d.setDeaf(false)
		d.again()
		d.wants(alice, presence.Busy, presence.ActInACall)

		d.link.Closed()
		if d.again(); !d.welcome().Resumed {
			t.Error("the next session was not resumed either")
		}
	})
}
