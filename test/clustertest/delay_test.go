package clustertest

import (
	"errors"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
	"time"
)

// cable joins a node to the bridge where frames are to be on their way for a
// while, which this kernel's queues may not offer: a tap device at each end, and
// the test between them.
type cable struct {
	ends [2]*os.File
	wg   sync.WaitGroup
}

// lay creates a pair of veth devices with the given names. The node's packets arrive after the delay, plus up to a
// tenth.
func (h *host) lay(delay time.Duration) error {
	here, err := openTap(h.space)
	if err != nil {
		return err
	}
	var there *os.File
	now := make(chan struct{})
	close(now)
	err = h.within(now, func() (err error) {
		there, err = openTap("eth0")
		return err
	})
	if err != nil {
		return errors.Join(err, here.Close())
	}
	h.cable = &cable{ends: [2]*os.File{here, there}}
	h.cable.wg.Go(func() { h.cable.carry(there, here, delay) })
	h.cable.wg.Go(func() { h.cable.carry(here, there, 0) })
	return nil
}

func (c *cable) close() error {
	err := errors.Join(c.ends[0].Close(), c.ends[1].Close())
	c.wg.Wait()
	return err
}

type packet struct {
	data []byte
	due  time.Time
}

// carry takes frames from one end to the other, in their order, until the ends are
// closed.
func (c *cable) carry(from, to *os.File, delay time.Duration) {
	way := make(chan packet, 1<<14)
	defer close(way)
	c.wg.Go(func() {
		for f := range way {
			time.Sleep(time.Until(f.due)) // the delay is the fault
			_, _ = to.Write(f.data)       // the end may be down: lost
		}
	})
	data := make([]byte, 1<<16)
	for {
		n, err := from.Read(data)
		if err != nil {
			return
		}
		late := delay + time.Duration(rand.Int64N(int64(delay)/10+1))
		select {
		case way <- packet{append([]byte(nil), data[:n]...), time.Now().Add(late)}:
		default: // too much is on its way: lost
		}
	}
}

// tappable is empty if cables can be laid, else why not.
func tappable() string {
	f, err := openTap("rctry%d")
	if err == nil {
		err = f.Close()
	}
	if err != nil {
		return "no tap devices: " + err.Error()
	}
	return ""
}

func TestCableDelaysFrames(t *testing.T) {
	ends := make([]*os.File, 4)
	var err, also error
	ends[0], ends[1], err = os.Pipe()
	ends[2], ends[3], also = os.Pipe()
	if err := errors.Join(err, also); err != nil {
		t.Fatal(err)
	}
	const delay = 30 * time.Millisecond
	c := &cable{ends: [2]*os.File{ends[0], ends[3]}}
	c.wg.Go(func() { c.carry(ends[0], ends[3], delay) })
	began := time.Now()
	if _, err := ends[1].WriteString("frame"); err != nil {
		t.Fatal(err)
	}
	data := make([]byte, 9)
	n, err := ends[2].Read(data)
	if took := time.Since(began); err != nil || string(data[:n]) != "frame" || took < delay {
		t.Errorf("%q came after %s, %v", data[:n], took, err)
	}
	if err := errors.Join(c.close(), ends[1].Close(), ends[2].Close()); err != nil {
		t.Error(err)
	}
}
