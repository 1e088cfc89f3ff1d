package conf

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"postraft/dict"
)

// The ports on which mail is received.
const (
	portSMTP        = "25"
	portSubmissions = "465"
	portSubmission  = "587"
)

// An endpoint is a TCP host and port.
type endpoint struct {
	host string // without brackets; empty for the addresses in inet_interfaces
	port string // a number, unless it is a name that has nothing to do with mail
}

// parseEndpoint parses host:port or [host]:port. Text without a port is the host.
func parseEndpoint(text string) endpoint {
	host, port := text, ""
	colon := strings.LastIndexByte(text, ':')
	if colon > strings.LastIndexByte(text, ']') {
		host, port = text[:colon], text[colon+1:]
	}
	host = strings.TrimPrefix(strings.ToLower(strings.Trim(host, "[]")), "ipv6:")

	switch port {
	case "smtp":
		port = portSMTP
	case "smtps", "ssmtp", "submissions":
		port = portSubmissions
	case "submission":
		port = portSubmission
	}
	return endpoint{
		host: host,
		port: port,
	}
}

// parseListener parses the name of a service of type inet, in which the host is optional.
func parseListener(name string) endpoint {
	if !strings.Contains(name, ":") {
		name = ":" + name
	}
	return parseEndpoint(name)
}

// isPublished reports whether the port is one to which other hosts and mail programs send by convention.
func (e endpoint) isPublished() bool {
	return e.port == portSMTP || e.port == portSubmissions || e.port == portSubmission
}

// nextPort returns the number of the port plus one, or "" if the port is not a number.
func (e endpoint) nextPort() string {
	port, err := strconv.Atoi(e.port)
	if err != nil {
		return ""
	}
	return strconv.Itoa(port + 1)
}

// hostAddresses returns the addresses that a host in master.cf or inet_interfaces stands for. It asks no resolver, and
// treats any other name like all interfaces.
func hostAddresses(host string) []netip.Addr {
	addr, err := netip.ParseAddr(strings.Trim(host, "[]"))
	switch {
	case err == nil:
		return []netip.Addr{addr}
	case strings.EqualFold(host, "loopback-only") || strings.EqualFold(host, "localhost"):
		return []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()}
	default:
		return []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}
	}
}

func (c *Config) interfaceAddresses() []netip.Addr {
	hosts := dict.Words(c.Value("inet_interfaces"))
	if len(hosts) == 0 {
		hosts = []string{"all"}
	}
	var addrs []netip.Addr
	for _, host := range hosts {
		addrs = append(addrs, hostAddresses(host)...)
	}
	return addrs
}

// addresses returns the addresses on which a service of type inet listens.
func (s *Service) addresses() []netip.Addr {
	addrs := s.config.interfaceAddresses()
	host := parseListener(s.name).host
	if host != "" {
		addrs = hostAddresses(host)
	}
	return slices.DeleteFunc(addrs, func(addr netip.Addr) bool {
		return !s.config.hasProtocolOf(addr)
	})
}

// isLoopbackOnly reports whether only programs on this host can connect to a service of type inet.
func (s *Service) isLoopbackOnly() bool {
	return !slices.ContainsFunc(s.addresses(), func(addr netip.Addr) bool {
		return !addr.IsLoopback()
	})
}

// hasProtocolOf reports whether inet_protocols enables the IP version of an address.
func (c *Config) hasProtocolOf(addr netip.Addr) bool {
	protocols := strings.ToLower(c.Value("inet_protocols"))
	if protocols == "" || strings.Contains(protocols, "all") {
		return true
	}
	if addr.Is4() {
		return strings.Contains(protocols, "ipv4")
	}
	return strings.Contains(protocols, "ipv6")
}

// covers reports whether a connection to addr reaches a socket that is bound to one of the given addresses.
func (c *Config) covers(bound []netip.Addr, addr netip.Addr) bool {
	isOfThisHost := addr == netip.AddrFrom4([4]byte{127, 0, 0, 1}) || addr == netip.IPv6Loopback() ||
		slices.Contains(c.interfaces, addr)
	return slices.ContainsFunc(bound, func(b netip.Addr) bool {
		return b == addr || (b.IsUnspecified() && b.Is4() == addr.Is4() && isOfThisHost)
	})
}

// IsInterface reports whether inet_interfaces includes an address.
func (c *Config) IsInterface(addr netip.Addr) bool {
	return c.hasProtocolOf(addr) && c.covers(c.interfaceAddresses(), addr)
}

// IsOwnAddress reports whether mail for an address literal is for this instance (resolve_local.c).
func (c *Config) IsOwnAddress(addr netip.Addr) bool {
	return c.IsInterface(addr) || slices.Contains(dict.Words(c.Value("proxy_interfaces")), addr.String())
}

// LoopsBack reports whether smtp(8) refuses a next hop because it is port 25 of this instance.
func (c *Config) LoopsBack(nexthop string) bool {
	target := parseEndpoint(nexthop)
	if target.port != "" && target.port != portSMTP {
		return false
	}
	if target.port == "" && c.Value("smtp_tcp_port") != "" && parseListener(c.Value("smtp_tcp_port")).port != portSMTP {
		return false
	}
	if strings.HasPrefix(nexthop, "[") && strings.EqualFold(target.host, c.Value("myhostname")) {
		return true
	}
	return slices.ContainsFunc(hostAddresses(target.host), func(addr netip.Addr) bool {
		return !addr.IsUnspecified() && c.IsOwnAddress(addr)
	})
}
