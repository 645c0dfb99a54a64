package peers

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"strings"
	"testing"
	"time"

	"rollcall/cluster/topology"
	"rollcall/panics"
)

func TestLinkRefusals(t *testing.T) {
	t.Parallel()
	b := startProcess(t, childSettings{ID: "b"})
	name := (&topology.Member{ID: "b", Incarnation: b.settings.Incarnation}).Name()
	for _, c := range []struct{ hello, answer, then, reason string }{
		{hello: fmt.Sprint(Protocol, " b#1"), answer: "not the process", reason: "addressee"},
		{hello: "1 " + name, answer: "and not 1: see how to upgrade", reason: "protocol"},
		{hello: fmt.Sprint(Protocol, " ", name), then: "\x00\x40\x00\x01", reason: "size"},
	} {
		conn, err := net.Dial("tcp", b.addr)
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.SetDeadline(time.Now().Add(time.Minute))
		_, _ = conn.Write(append(appendFrame([]byte{linkPreface}, []byte(c.hello)), c.then...))
		r := bufio.NewReader(conn)
		answer, err := readFrame(r, maxHello)
		if err != nil || !strings.Contains(string(answer), c.answer) || (len(answer) == 0) != (c.answer == "") {
			t.Errorf("%s: the answer is %q, %v", c.reason, answer, err)
		}
		if _, err := r.ReadByte(); !errors.Is(err, io.EOF) {
			t.Errorf("%s: the link was not closed: %v", c.reason, err)
		}
		_ = conn.Close()
		if refused := b.report().Refused; refused[c.reason] != 1 {
			t.Errorf("%s: counted %v", c.reason, refused)
		}
	}
}

// Writes to a peer that does not read return at once until the bound, and all of them arrive in order.
func TestBufferedSocketNeverBlocks(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	near, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	s := &bufferedSocket{socket: newSocket(near), panics: panics.New(slog.Default(), nil, nil)}
	defer func() { _ = s.Close() }()
	far, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = far.Close() }()
	_ = far.SetDeadline(time.Now().Add(time.Minute))
	sent, expected := rand.NewChaCha8([32]byte{}), rand.NewChaCha8([32]byte{})
	chunk, got, chunks := make([]byte, 100_003), make([]byte, 100_003), 0
	for ; err == nil; chunks++ {
		if chunks*len(chunk) > 10*maxBuffered {
			t.Fatal("the buffer has no bound")
		}
		_, _ = sent.Read(chunk)
		_, err = s.Write(chunk)
	}
	if !errors.Is(err, errNotRead) || chunks*len(chunk) < maxBuffered {
		t.Fatalf("after %d bytes: %v", chunks*len(chunk), err)
	}
	for i := range chunks - 1 {
		_, _ = expected.Read(chunk)
		if _, err := io.ReadFull(far, got); err != nil || !bytes.Equal(got, chunk) {
			t.Fatalf("write %d has not arrived as it was written: %v", i, err)
		}
	}
}

func FuzzReadFrame(f *testing.F) {
	f.Add(appendFrame(appendFrame(nil, []byte("short")), []byte("longer than the reader's buffer")))
	f.Add([]byte{255, 255, 255, 255})
	f.Fuzz(func(t *testing.T, input []byte) {
		r := bufio.NewReaderSize(bytes.NewReader(input), 16)
		var again []byte
		for frame, err := readFrame(r, 100); err == nil; frame, err = readFrame(r, 100) {
			again = appendFrame(again, frame)
		}
		rest, ok := bytes.CutPrefix(input, again)
		if !ok || len(rest) >= lengthBytes && binary.BigEndian.Uint32(rest) <= uint32(min(100, len(rest)-lengthBytes)) {
			t.Errorf("%q was read as %q", input, again)
		}
	})
}
