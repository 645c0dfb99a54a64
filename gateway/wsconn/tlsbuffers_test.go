package wsconn

import (
	"bytes"
	"crypto/tls"
	"testing"
)

func TestTLSKeepsOnlyABufferThatHoldsInput(t *testing.T) {
	c := &cipherConn{above: tls.Server(nil, nil)}
	records := drained(c.above)
	if records == nil {
		t.Fatal("the input buffers of a tls.Conn were not found: this version of Go has renamed them")
	}
	lent := c.lendBuffer(100)
	if records.Available() < 100+bytes.MinRead {
		t.Errorf("TLS was lent %d bytes", records.Available())
	}
	records.WriteString("part of a record")
	if c.reclaimBuffer(lent); c.lendBuffer(100) != nil || records.String() != "part of a record" {
		t.Errorf("TLS holds %q of its unread input", records)
	}
	records.Next(records.Len())
	if c.reclaimBuffer(nil); records.Cap() != 0 {
		t.Errorf("an idle connection keeps %d bytes", records.Cap())
	}
}
