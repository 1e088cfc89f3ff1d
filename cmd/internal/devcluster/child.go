//go:build linux || freebsd

package devcluster

import "syscall"

// childAttributes gives a child its own process group, so that Ctrl-C in the terminal does not
// reach it. It also makes the kernel terminate the child if this process dies.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
}
