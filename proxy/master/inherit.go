package master

// This file takes over the file descriptors with which Postfix's master(8) starts a daemon.

import (
	"errors"
	"fmt"
	"os"
	"syscall"
)

// Descriptors that master(8) passes to a service process.
const (
	flowReadFD    = 3
	flowWriteFD   = 4
	statusFD      = 5
	firstListenFD = 6
)

// ErrByHand means that master(8) did not start this process.
var ErrByHand = errors.New("this program must be started by master(8); add it to master.cf")

// Inherit returns the status socket and the listening sockets from master(8), and marks them close-on-exec. It must be
// called once, before the process opens any file.
func Inherit(env Environment, opts Options) (status *Status, sockets []int, err error) {
	if !env.Managed {
		return nil, nil, ErrByHand
	}
	// If master(8) did not start this process, these descriptors may belong to the Go runtime. So check before any change.
	if typ, err := syscall.GetsockoptInt(statusFD, syscall.SOL_SOCKET, syscall.SO_TYPE); err != nil || typ != syscall.SOCK_STREAM {
		return nil, nil, ErrByHand
	}
	for fd := firstListenFD; fd < firstListenFD+opts.Sockets; fd++ {
		if listening, err := syscall.GetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_ACCEPTCONN); err != nil || listening == 0 {
			return nil, nil, fmt.Errorf("inherit descriptor %d: not a listening socket: %w", fd, ErrByHand)
		}
		syscall.CloseOnExec(fd)
		sockets = append(sockets, fd)
	}
	syscall.Close(flowReadFD)
	syscall.Close(flowWriteFD)
	syscall.CloseOnExec(statusFD)
	if err := syscall.SetNonblock(statusFD, true); err != nil {
		return nil, nil, fmt.Errorf("inherit the status socket: %w", err)
	}
	return newStatus(os.NewFile(statusFD, "master status"), os.Getpid(), env.Generation), sockets, nil
}
