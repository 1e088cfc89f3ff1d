//go:build !linux && !freebsd

package devcluster

import "syscall"

// childAttributes gives a child its own process group, so that Ctrl-C in the terminal does not
// reach it. This system has no Pdeathsig, so the child survives if this process is killed.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true}
}
