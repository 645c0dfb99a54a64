//go:build linux

package main

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// cpus holds the numbers of the CPUs on which the server and the client run.
type cpus struct{ server, client int }

// takeCPUs chooses the first allowed CPU for the server and the last for the client, and pins this process's threads to
// the latter.
func takeCPUs() (cpus, error) {
	runtime.LockOSThread()
	var set unix.CPUSet
	if err := unix.SchedGetaffinity(0, &set); err != nil {
		return cpus{}, err
	}
	var allowed []int
	for cpu := 0; len(allowed) < set.Count(); cpu++ {
		if set.IsSet(cpu) {
			allowed = append(allowed, cpu)
		}
	}
	if len(allowed) < 2 {
		return cpus{}, errors.New("two CPUs are needed: one for the server, one for the client")
	}
	c := cpus{allowed[0], allowed[len(allowed)-1]}
	threads, err := os.ReadDir("/proc/self/task")
	for _, t := range threads {
		id, _ := strconv.Atoi(t.Name()) // the names are thread IDs
		err = errors.Join(err, pin(id, c.client))
	}
	return c, err
}

func pin(thread, cpu int) error {
	var set unix.CPUSet
	set.Set(cpu)
	return unix.SchedSetaffinity(thread, &set)
}

// pinned wraps a command line so that it runs on the server's CPU. The zero value pins nothing.
func (c cpus) pinned(command ...string) []string {
	if c == (cpus{}) {
		return command
	}
	return append([]string{"taskset", "-c", strconv.Itoa(c.server)}, command...)
}

// gauge measures the CPU time of one loopback write and read on the server's CPU. It serves as a yardstick, because the
// speed of a shared machine varies from minute to minute.
func (c cpus) gauge() (time.Duration, error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return 0, err
	}
	defer func() { _ = l.Close() }()
	from, err := dial(l.Addr().(*net.TCPAddr).Port)
	if err != nil {
		return 0, err
	}
	defer func() { _ = unix.Close(from) }()
	to, err := l.AcceptTCP()
	if err != nil {
		return 0, err
	}
	fd, err := detach(to)
	if err != nil {
		return 0, err
	}
	defer func() { _ = unix.Close(fd) }()
	if c != (cpus{}) {
		defer func() { _ = pin(0, c.client) }() // it has been pinned there before
		err = pin(0, c.server)
	}
	buf, n := make([]byte, payloadSize), time.Duration(0)
	begin := cpuTime(unix.CLOCK_THREAD_CPUTIME_ID)
	for ; err == nil && (n%200 != 0 || cpuTime(unix.CLOCK_THREAD_CPUTIME_ID)-begin < 100*time.Millisecond); n++ {
		if _, err = transfer(unix.SYS_WRITE, from, buf); err == nil {
			_, err = transfer(unix.SYS_READ, fd, buf)
		}
	}
	return (cpuTime(unix.CLOCK_THREAD_CPUTIME_ID) - begin) / max(n, 1), err
}

// detach takes a socket out of Go's poller, which would be woken for each write.
func detach(c *net.TCPConn) (fd int, err error) {
	raw, err := c.SyscallConn()
	if err == nil {
		_ = raw.Control(func(own uintptr) { fd, err = unix.FcntlInt(own, unix.F_DUPFD_CLOEXEC, 0) }) // fails only for a closed socket
	}
	return fd, errors.Join(err, c.Close())
}

// dial opens a blocking socket to a port of 127.0.0.1.
func dial(port int) (int, error) {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, fmt.Errorf("another socket (see ulimit -n): %w", err)
	}
	err = errors.Join(
		unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1),
		unix.SetsockoptLinger(fd, unix.SOL_SOCKET, unix.SO_LINGER, &unix.Linger{Onoff: 1}), // skip TIME_WAIT, so that the port is free for the next run
		unix.Connect(fd, &unix.SockaddrInet4{Port: port, Addr: [4]byte{127, 0, 0, 1}}),
	)
	if err != nil {
		return 0, errors.Join(err, unix.Close(fd))
	}
	return fd, nil
}

// transfer makes a read or write system call that bypasses Go's scheduler. It returns 0, nil if the call would block.
func transfer(call uintptr, fd int, b []byte) (int, error) {
	n, _, errno := unix.RawSyscall(call, uintptr(fd), uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)))
	switch {
	case errno == unix.EAGAIN || errno == unix.EINTR:
		return 0, nil
	case errno != 0:
		return 0, errno
	case n == 0:
		return 0, errors.New("closed by the server")
	}
	return int(n), nil
}

func writeAll(fd int, b []byte) error {
	for len(b) > 0 {
		n, err := transfer(unix.SYS_WRITE, fd, b)
		if err != nil {
			return err
		}
		b = b[n:]
	}
	return nil
}

// nap sleeps for 0.1 ms. Unlike a wait for input, it does not make a server pay for waking the client.
func nap() {
	t := unix.NsecToTimespec(int64(100 * time.Microsecond))
	_, _, _ = unix.RawSyscall(unix.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&t)), 0, 0) // a signal only shortens it
}

func cpuTime(clock int32) time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(clock, &t) // if the process has exited, its sockets fail the run
	return time.Duration(t.Nano())
}

// processTime returns the CPU time of all threads of a process, using the clock of clock_getcpuclockid(3).
func processTime(pid int) time.Duration { return cpuTime(int32(^pid<<3 | 2)) }

// resident returns a process's resident memory in bytes.
func resident(pid int) float64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid)) // if the process has exited, its sockets fail the run
	var total, pages float64
	_, _ = fmt.Sscan(string(text), &total, &pages)
	return pages * float64(os.Getpagesize())
}

// sleeps returns how often the running threads of a process have given up their CPU.
func sleeps(pid int) (count float64) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid)) // the pattern is valid
	for _, file := range files {
		text, _ := os.ReadFile(file) // the thread may have ended
		_, rest, _ := bytes.Cut(text, []byte("\nvoluntary_ctxt_switches:"))
		var n float64
		_, _ = fmt.Sscan(string(rest), &n)
		count += n
	}
	return count
}
