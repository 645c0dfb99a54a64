package identity

import (
	"context"
	"os/exec"
	"syscall"
)

// shell writes the command line itself, because exec escapes quotes with backslashes, which cmd does not understand.
// With /S, cmd removes the outer quotes and keeps all others.
func shell(ctx context.Context, line string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "cmd")
	cmd.SysProcAttr = &syscall.SysProcAttr{CmdLine: `cmd /S /C "` + line + `"`}
	return cmd
}
