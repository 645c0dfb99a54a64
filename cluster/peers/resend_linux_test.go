package peers

import (
	"errors"
	"log/slog"
	"net"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Both ends of a connection between nodes set the TCP options for fast retransmission.
func TestLostPacketsAreSentAgainSoon(t *testing.T) {
	d := newTransport(newPeers(Config{Log: slog.New(slog.DiscardHandler), Now: time.Now})).handshaker
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	dialled, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = dialled.Close() }()
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = accepted.Close() }()
	_, _ = dialled.Write([]byte("P")) // the handshake reads the first byte
	_, _, server := d.ServerHandshake(accepted)
	_, _, client := d.ClientHandshake(t.Context(), "", dialled)
	if err := errors.Join(server, client); err != nil {
		t.Fatal(err)
	}
	for end, conn := range map[string]net.Conn{"accepted": accepted, "dialled": dialled} {
		raw, err := conn.(syscall.Conn).SyscallConn()
		if err != nil {
			t.Fatal(err)
		}
		err = raw.Control(func(fd uintptr) {
			for _, o := range []struct{ option, least, most int }{
				{unix.TCP_THIN_LINEAR_TIMEOUTS, 1, 1},
				{unix.TCP_RTO_MIN_US, 50_000, 60_000}, // the kernel rounds up to its ticks
				{unix.TCP_DELACK_MAX_US, 10_000, 20_000},
			} {
				got, err := unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, o.option)
				if errors.Is(err, unix.ENOPROTOOPT) && o.option != unix.TCP_THIN_LINEAR_TIMEOUTS {
					t.Logf("this kernel has no option %d", o.option)
					continue
				}
				if err != nil || got < o.least || got > o.most {
					t.Errorf("%s: option %d is %d, %v, want %d", end, o.option, got, err, o.least)
				}
			}
		})
		if err != nil {
			t.Error(err)
		}
	}
}
