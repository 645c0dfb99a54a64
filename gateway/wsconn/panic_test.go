package wsconn

import (
	"errors"
	"net"
	"testing"
)

// brittleConn panics when it is written to.
type brittleConn struct{ net.Conn }

func (brittleConn) Write([]byte) (int, error) { panic("as told") }

// A panic while writing ends that connection, and nothing stays blocked on its outbox.
func TestPanicInTheOutboxEndsTheConnection(t *testing.T) {
	logged := captureLog(t)
	here, there := net.Pipe()
	defer func() { _ = there.Close() }()
	cfg := &Config{}
	c := &Conn{cfg: cfg}
	c.open(brittleConn{here}, cfg)
	if err := c.Send(Text, []byte("x")); err != nil {
		t.Fatal(err)
	}
	c.awaitDrain()
	if err := c.Queue(Text, []byte("y")); !errors.Is(err, ErrClosed) || c.Buffered() != 0 {
		t.Errorf("queued with %v, %d bytes held", err, c.Buffered())
	}
	if c.end(); cfg.Panics() != 1 || logged.Len() == 0 {
		t.Errorf("%d panics counted, logged %q", cfg.Panics(), logged)
	}
}
