package target

import (
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// ThisMachine returns the resources of this machine.
func ThisMachine() Machine {
	m := Machine{Loopback: 250}
	var files unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &files) == nil {
		m.Files = files.Max // Go raises the soft limit to the hard limit at start-up
	}
	if text, err := os.ReadFile("/proc/meminfo"); err == nil {
		m.Available = meminfo(string(text))
	}
	if text, err := os.ReadFile("/proc/sys/net/ipv4/ip_local_port_range"); err == nil {
		var from, to int
		if _, err := fmt.Sscan(string(text), &from, &to); err == nil {
			m.Ports = max(to-from, 0)
		}
	}
	return m
}

// Describe returns a one-line description of this machine.
func Describe() string {
	model := ""
	if text, err := os.ReadFile("/proc/cpuinfo"); err == nil {
		for line := range strings.Lines(string(text)) {
			if name, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
				model = ", " + strings.TrimSpace(value)
				break
			}
		}
	}
	var kernel unix.Utsname
	release := ""
	if unix.Uname(&kernel) == nil {
		release = ", Linux " + unix.ByteSliceToString(kernel.Release[:])
	}
	return fmt.Sprintf("%d CPUs%s, %s free%s", runtime.NumCPU(), model, size(ThisMachine().Available), release)
}

// onDisk returns the disk space that a file occupies. A store's files are sparse, so their size would overstate it.
func onDisk(info fs.FileInfo) float64 {
	if st, ok := info.Sys().(*syscall.Stat_t); ok {
		return float64(st.Blocks) * 512
	}
	return float64(info.Size())
}

// writtenBy returns the bytes that a process has sent to disks, or has left for Linux to send.
func writtenBy(pid int) float64 { return ioCounter(pid, "write_bytes") }

// OwnTraffic returns the bytes that this process has read and written, which are nearly all those of its sockets.
func OwnTraffic() (read, written float64) {
	return ioCounter(os.Getpid(), "rchar"), ioCounter(os.Getpid(), "wchar")
}

// ioCounter returns a counter of /proc/PID/io, or 0.
func ioCounter(pid int, name string) (value float64) {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid)) // on error, parsing fails
	_, rest, _ := strings.Cut("\n"+string(text), "\n"+name+":")
	_, _ = fmt.Sscan(rest, &value) // on error, the result is 0
	return value
}

// MachineUsage returns the CPU seconds used by all processes since boot.
func MachineUsage() float64 {
	text, _ := os.ReadFile("/proc/stat") // on error, parsing fails and the result is 0
	line, _, _ := strings.Cut(string(text), "\n")
	var user, nice, system, idle, disk, irq, soft, stolen float64
	_, err := fmt.Sscanf(line, "cpu %f %f %f %f %f %f %f %f", &user, &nice, &system, &idle, &disk, &irq, &soft, &stolen)
	if err != nil {
		return 0
	}
	return (user + nice + system + irq + soft + stolen) / 100 // USER_HZ is 100 on Linux
}

// OwnUsage returns this process's CPU seconds and resident bytes.
func OwnUsage() (cpu, memory float64) {
	var use unix.Rusage
	if unix.Getrusage(unix.RUSAGE_SELF, &use) == nil {
		cpu = float64(use.Utime.Nano()+use.Stime.Nano()) / 1e9
	}
	if text, err := os.ReadFile("/proc/self/statm"); err == nil {
		var total, resident float64
		if _, err := fmt.Sscan(string(text), &total, &resident); err == nil {
			memory = resident * float64(os.Getpagesize())
		}
	}
	return cpu, memory
}
