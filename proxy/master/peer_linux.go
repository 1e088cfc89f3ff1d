package master

import (
	"net"
	"syscall"

	"postraft/proxy/internal/nonblock"
)

// Peer returns the user ID and the process ID of the process at the other end of a Unix connection. It fails for other
// connections.
func Peer(conn net.Conn) (uid, pid int, err error) {
	var cred *syscall.Ucred
	err = nonblock.WithDescriptor(conn, func(fd int) (err error) {
		cred, err = syscall.GetsockoptUcred(fd, syscall.SOL_SOCKET, syscall.SO_PEERCRED)
		return err
	})
	if err != nil {
		return -1, 0, err
	}
	return int(cred.Uid), int(cred.Pid), nil
}
