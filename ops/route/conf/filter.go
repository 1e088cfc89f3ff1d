package conf

import (
	"net/netip"
	"slices"
	"strings"
)

// conventionalReinjectionPort is where amavis and most other filters return mail, whichever port they receive it on.
const conventionalReinjectionPort = "10025"

// ServerAt returns the smtpd(8) service of this instance that listens on a next hop such as [127.0.0.1]:10025, or nil.
func (c *Config) ServerAt(nexthop string) *Service {
	target := parseEndpoint(strings.TrimPrefix(nexthop, "inet:"))
	if target.port == "" || target.port == portSMTP {
		return nil
	}
	for _, s := range c.services {
		if !s.isSMTPServer() || parseListener(s.name).port != target.port {
			continue
		}
		for _, addr := range hostAddresses(target.host) {
			if !addr.IsUnspecified() && c.covers(s.addresses(), addr) {
				return s
			}
		}
	}
	return nil
}

// A Reinjection is the way in which a content filter probably returns mail to this instance.
type Reinjection struct {
	// Service is nil if master.cf has no service for that purpose.
	Service *Service

	// Client is the address from which the filter connects. It is the zero value if only the filter's name is known.
	Client netip.Addr
}

// Reinjection returns the service to which the filter at a next hop returns mail. The next hop has the form host:port or
// unix:path, or is empty for a command.
//
// Only the filter's own configuration says where that is. The choice follows the conventions of FILTER_README: the port
// after the filter's, or else port 10025, or else another service that is set up to bypass the filter.
func (c *Config) Reinjection(nexthop string) Reinjection {
	filter := parseEndpoint(strings.TrimPrefix(nexthop, "inet:"))
	client := netip.AddrFrom4([4]byte{127, 0, 0, 1})
	if nexthop != "" && !strings.HasPrefix(nexthop, "unix:") {
		if filter.port == "" || filter.isPublished() {
			return Reinjection{} // The "filter" is an ordinary mail server.
		}
		client = hostAddresses(filter.host)[0]
	}
	if client.IsUnspecified() {
		client = netip.Addr{}
	}

	isNearby := client.IsLoopback() || slices.Contains(c.interfaces, client)
	candidates := c.selectServices(func(s *Service) bool {
		return s.isSMTPServer() && (isNearby || !s.isLoopbackOnly()) && s.reinjectionRank(filter, isNearby) > 0
	})
	if len(candidates) == 0 {
		return Reinjection{}
	}
	best := slices.MaxFunc(candidates, func(a, b *Service) int {
		return a.reinjectionRank(filter, isNearby) - b.reinjectionRank(filter, isNearby)
	})
	return Reinjection{
		Service: best,
		Client:  client,
	}
}

// reinjectionRank says how likely a filter is to return mail to the service. Zero rules the service out.
func (s *Service) reinjectionRank(filter endpoint, filterIsNearby bool) int {
	const (
		ruledOut = iota
		loops
		onLoopback
		setUpForFilter
		conventionalPort
		adjacentPort
	)

	own := parseListener(s.name)
	rank := ruledOut
	switch {
	case own.isPublished():
		return ruledOut
	case own.port == filter.nextPort():
		rank = adjacentPort
	case own.port == conventionalReinjectionPort:
		rank = conventionalPort
	case !filterIsNearby:
		return ruledOut
	case s.bypassesFilter():
		rank = setUpForFilter
	case own.host != "" && s.isLoopbackOnly():
		rank = onLoopback
	}

	if !s.sendsTo(filter) {
		return rank
	}
	// A conventional port without "-o content_filter=" is a known mistake. Any other such service is a way in.
	if rank >= conventionalPort {
		return loops
	}
	return ruledOut
}

// isSMTPServer reports whether the service is an enabled smtpd(8) on a TCP port.
func (s *Service) isSMTPServer() bool {
	return s.command == "smtpd" && s.typ == TypeInet && !s.disabled
}

// bypassesFilter reports whether master.cf turns off a content filter for the service.
func (s *Service) bypassesFilter() bool {
	isTurnedOff := func(parameter string) bool { return s.hasOption(parameter) && s.Value(parameter) == "" }
	return isTurnedOff("content_filter") || isTurnedOff("smtpd_proxy_filter")
}

// sendsTo reports whether the service passes its mail to a filter.
func (s *Service) sendsTo(filter endpoint) bool {
	_, afterQueue, _ := strings.Cut(s.Value("content_filter"), ":")
	return slices.ContainsFunc([]string{afterQueue, s.Value("smtpd_proxy_filter")}, func(nexthop string) bool {
		return nexthop != "" && parseEndpoint(strings.TrimPrefix(nexthop, "inet:")) == filter
	})
}
