package target

import "syscall"

// attributes makes the child get SIGTERM when this process dies. It also puts the child in its own process group, so
// that Ctrl-C reaches only the load tester.
func attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM, Setpgid: true}
}
