//go:build darwin || freebsd

package master

import (
	"net"

	"golang.org/x/sys/unix"

	"postraft/proxy/internal/nonblock"
)

// Peer returns the user ID of the process at the other end of a Unix connection. The process ID is always 0 on this
// system. It fails for other connections.
func Peer(conn net.Conn) (uid, pid int, err error) {
	var cred *unix.Xucred
	err = nonblock.WithDescriptor(conn, func(fd int) (err error) {
		cred, err = unix.GetsockoptXucred(fd, unix.SOL_LOCAL, unix.LOCAL_PEERCRED)
		return err
	})
	if err != nil {
		return -1, 0, err
	}
	return int(cred.Uid), 0, nil
}
