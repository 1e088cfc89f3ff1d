//go:build !linux

package address

// Temporary IPv6 addresses (RFC 8981) are recognized only on Linux. On other systems, a host that has them needs the setting advertise.

import (
	"net"
	"syscall"
)

func preferStableSource(_, _ string, _ syscall.RawConn) error {
	return nil
}

func isTemporary(net.IP) bool {
	return false
}
