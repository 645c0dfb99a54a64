//go:build !linux

package agentcmd

// releaseProgramPages does nothing on this operating system.
func releaseProgramPages() {}
