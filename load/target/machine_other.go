//go:build !linux

package target

import (
	"fmt"
	"io/fs"
	"runtime"
)

// ThisMachine returns no limits, because they are read only on Linux.
func ThisMachine() Machine { return Machine{Loopback: 1} }

// Describe returns a one-line description of this machine.
func Describe() string {
	return fmt.Sprintf("%d CPUs, %s on %s", runtime.NumCPU(), runtime.GOOS, runtime.GOARCH)
}

func onDisk(info fs.FileInfo) float64 { return float64(info.Size()) }

func writtenBy(int) float64 { return 0 }

// OwnUsage returns zeros: it is implemented only on Linux.
func OwnUsage() (cpu, memory float64) { return 0, 0 }

// OwnTraffic returns zeros: it is implemented only on Linux.
func OwnTraffic() (read, written float64) { return 0, 0 }

// MachineUsage returns 0: it is implemented only on Linux.
func MachineUsage() float64 { return 0 }
