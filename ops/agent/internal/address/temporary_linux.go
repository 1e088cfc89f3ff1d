package address

// With IPv6 privacy extensions (RFC 8981), an interface has two kinds of addresses. A stable one, such as 2001:db8::1, survives a reboot.
// A temporary one, such as 2001:db8::8d3f:41c2:9be7:6a05, is random, and is replaced every day and at each boot. The kernel prefers the
// temporary one as the source of a connection. Nodes that advertised it would not find each other after a power cut.

import (
	"encoding/binary"
	"net"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// preferSourcePublic is IPV6_PREFER_SRC_PUBLIC in linux/in6.h. RFC 5014 calls a stable address "public".
const preferSourcePublic = 0x0002

// preferStableSource makes the kernel choose a stable source address for a socket, if it has one. It is the Control of a net.Dialer.
func preferStableSource(_, _ string, conn syscall.RawConn) error {
	return conn.Control(func(fd uintptr) {
		// The error is ignored, because the socket works without the option, and an IPv4 socket always refuses it.
		unix.SetsockoptInt(int(fd), unix.IPPROTO_IPV6, unix.IPV6_ADDR_PREFERENCES, preferSourcePublic)
	})
}

// isTemporary reports whether ip is a temporary address of this host. It returns false if the kernel cannot be asked.
func isTemporary(ip net.IP) bool {
	if ip.To4() != nil {
		return false
	}
	// Package net does not report the flags of an address, so this reads the kernel's list of addresses; see rtnetlink(7).
	reply, err := syscall.NetlinkRIB(unix.RTM_GETADDR, unix.AF_INET6)
	if err != nil {
		return false
	}
	messages, err := syscall.ParseNetlinkMessage(reply)
	if err != nil {
		return false
	}
	return slices.ContainsFunc(messages, func(message syscall.NetlinkMessage) bool {
		return hasTemporaryFlag(message) && addressIn(message).Equal(ip)
	})
}

func hasTemporaryFlag(message syscall.NetlinkMessage) bool {
	if message.Header.Type != unix.RTM_NEWADDR {
		return false
	}
	var header unix.IfAddrmsg
	if _, err := binary.Decode(message.Data, binary.NativeEndian, &header); err != nil {
		return false
	}
	return header.Flags&unix.IFA_F_TEMPORARY != 0
}

// addressIn returns the address that a netlink message describes, or nil if it has none.
func addressIn(message syscall.NetlinkMessage) net.IP {
	attributes, err := syscall.ParseNetlinkRouteAttr(&message)
	if err != nil {
		return nil
	}
	for _, attribute := range attributes {
		if attribute.Attr.Type == unix.IFA_ADDRESS {
			return attribute.Value
		}
	}
	return nil
}
