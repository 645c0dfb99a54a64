package wsconn

import (
	"bytes"
	"crypto/tls"
	"reflect"
	"unsafe"
)

// A tls.Conn keeps its input buffers at the size of the largest record for as long as it lives, which is more than all
// else that an idle connection needs. crypto/tls offers no way to release them, so this file reaches into its fields. If a
// version of Go renames them, the buffers are merely kept, and a test fails.

// tlsInput has the offsets of a tls.Conn's input buffers.
var tlsInput = findTLSInput()

type tlsOffsets struct {
	found                   bool
	records, handshake, out uintptr
}

func findTLSInput() tlsOffsets {
	t := reflect.TypeFor[tls.Conn]()
	records, _ := t.FieldByName("rawInput")
	handshake, _ := t.FieldByName("hand")
	out, _ := t.FieldByName("input")
	buffer := reflect.TypeFor[bytes.Buffer]()
	found := records.Type == buffer && handshake.Type == buffer && out.Type == reflect.TypeFor[bytes.Reader]()
	return tlsOffsets{found, records.Offset, handshake.Offset, out.Offset}
}

// drained returns c's buffer of records if none of its input buffers holds data, and otherwise nil. It releases the other
// buffers. No other goroutine may read from c.
func drained(c *tls.Conn) *bytes.Buffer {
	if !tlsInput.found {
		return nil
	}
	records := (*bytes.Buffer)(unsafe.Add(unsafe.Pointer(c), tlsInput.records))
	handshake := (*bytes.Buffer)(unsafe.Add(unsafe.Pointer(c), tlsInput.handshake))
	out := (*bytes.Reader)(unsafe.Add(unsafe.Pointer(c), tlsInput.out))
	if records.Len()+handshake.Len()+out.Len() > 0 {
		return nil
	}
	*handshake, *out = bytes.Buffer{}, bytes.Reader{}
	return records
}

// lendBuffer gives TLS a pooled buffer for reading so many bytes, unless it still holds input. Call reclaimBuffer with the
// result after the reads.
func (c *cipherConn) lendBuffer(size int) *[]byte {
	records := drained(c.above)
	if records == nil {
		return nil
	}
	lent := getBuffer(size + 2*bytes.MinRead)
	*records = *bytes.NewBuffer(*lent)
	return lent
}

// reclaimBuffer takes TLS's buffers away if it holds no input. Otherwise TLS keeps them until a later call.
func (c *cipherConn) reclaimBuffer(lent *[]byte) {
	records := drained(c.above)
	if records == nil {
		return
	}
	if *records = (bytes.Buffer{}); lent != nil {
		putBuffer(lent)
	}
}
