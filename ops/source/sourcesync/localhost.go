package sourcesync

import (
	"net"
	"strings"
)

// isLocalHost reports whether the address of a server, such as inet:127.0.0.1:3306 or ldap://db1, leads to the node's own machine.
func isLocalHost(address string) bool {
	address = strings.ToLower(address)
	if strings.HasPrefix(address, "ldapi:") || strings.HasPrefix(address, "unix:") {
		return true
	}
	host := strings.TrimPrefix(address, "inet:")
	if _, rest, isURL := strings.Cut(host, "://"); isURL {
		host, _, _ = strings.Cut(rest, "/")
	}
	if withoutPort, _, err := net.SplitHostPort(host); err == nil {
		host = withoutPort
	}
	isSocket := strings.HasPrefix(host, "/")
	return isSocket || host == "" || host == "localhost" || net.ParseIP(strings.Trim(host, "[]")).IsLoopback()
}
