package testkit

import (
	"os/exec"
	"syscall"
)

// KillWithParent makes the system kill the command's process if the test's process ends without its cleanups, as it does
// on a timeout. Call it before the command starts. It has an effect only on Linux.
func KillWithParent(cmd *exec.Cmd) {
	if cmd.SysProcAttr == nil {
		cmd.SysProcAttr = new(syscall.SysProcAttr)
	}
	cmd.SysProcAttr.Pdeathsig = syscall.SIGKILL
}
