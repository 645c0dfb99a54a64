package clustertest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// disk is a file system of its own, in a file.
type disk struct{ image, dir string }

// newDisk makes an empty one of so many MiB, and mounts it.
func newDisk(image, dir string, size int) (disk, error) {
	d := disk{image, dir}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return d, err
	}
	if err := command("mkfs.ext4", "-q", "-m", "0", image, fmt.Sprintf("%dM", size)); err != nil {
		return d, err
	}
	return d, d.mount()
}

func (d disk) mount() error { return command("mount", "-o", "loop", d.image, d.dir) }

// With this, ext4 simulates a loss of power: nothing more is written, not even the journal's buffers.
const (
	ext4Shutdown = 0x8004587d
	noLogFlush   = 2
)

// lose simulates a loss of power. Data that the kernel has not written is lost.
func (d disk) lose() error {
	f, err := os.Open(d.dir)
	if err != nil {
		return err
	}
	return errors.Join(unix.IoctlSetPointerInt(int(f.Fd()), ext4Shutdown, noLogFlush), f.Close())
}

// back mounts the disk again after lose. It must not be in use.
func (d disk) back() error { return errors.Join(unix.Unmount(d.dir, 0), d.mount()) }

// mount gives a node that has no data yet a disk of its own.
func (c *cluster) mount(name string, size int) error {
	d, err := newDisk(filepath.Join(c.dir, c.net.name+"-"+name), filepath.Join(c.dir, name), size)
	if err == nil {
		c.disks = append(c.disks, d)
	}
	return err
}

func (c *cluster) unmount() error {
	var errs []error
	for _, d := range c.disks {
		errs = append(errs, detach(d.dir))
	}
	c.disks = nil
	return errors.Join(errs...)
}

// mountable is empty if disks can be mounted, else why not.
func mountable(dir string) string {
	if os.Geteuid() != 0 {
		return "mounting a disk needs root"
	}
	d, err := newDisk(filepath.Join(dir, "image"), filepath.Join(dir, "disk"), 8)
	if err == nil {
		err = unix.Unmount(d.dir, 0)
	}
	if err != nil {
		return "no disk can be mounted: " + err.Error()
	}
	return ""
}

// removeMounts takes away the disks of runs that are not there any more.
func removeMounts() {
	text, _ := os.ReadFile("/proc/mounts") // none: nothing to take away
	for line := range strings.Lines(string(text)) {
		f := strings.Fields(line)
		image, err := os.ReadFile(filepath.Join("/sys/block", filepath.Base(f[0]), "loop/backing_file"))
		if err == nil && abandoned(filepath.Base(strings.TrimSpace(string(image)))) {
			_ = detach(f[1]) // another run may do the same
		}
	}
}

// blackout ends all nodes and their disks at one moment, and brings the disks
// back.
func (p *scene) blackout() error {
	p.begin(p.cluster.nodes...)
	var errs []error
	for _, n := range p.cluster.nodes {
		errs = append(errs, n.signal(syscall.SIGSTOP))
	}
	for _, d := range p.cluster.disks {
		errs = append(errs, d.lose())
	}
	for _, n := range p.cluster.nodes {
		errs = append(errs, n.signal(killSignal), p.ended(n))
	}
	for _, d := range p.cluster.disks {
		errs = append(errs, d.back())
	}
	return errors.Join(errs...)
}
