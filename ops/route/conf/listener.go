package conf

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// A Client says who wants to hand a message to Postfix.
type Client struct {
	Addr    netip.Addr // the zero value stands for an unspecified host on the Internet
	Service string     // the name, name/type or port of a service; empty for port 25
	LogsIn  bool       // the client wants to authenticate
}

// A Listener is the service that receives the connection of a Client.
type Listener struct {
	// Service runs smtpd(8), postscreen(8) or pickup(8). It is nil if master.cf has no such service.
	Service *Service

	// Problem says why the client cannot connect. It is nil if the client can.
	Problem *Problem

	// Forwarded is true if the client can reach the service only through a proxy on this host.
	Forwarded bool
}

// Listener returns the service that a client connects to.
//
// Unless the client names a service, that is the one on port 25, or a submission service for a client that wants to log
// in where port 25 does not allow it. An instance without port 25 receives mail on any other port that is not reserved for
// submission or for a content filter.
func (c *Config) Listener(client Client) Listener {
	candidates := c.candidates(client)
	if len(candidates) == 0 {
		return Listener{Problem: c.noSuchListener(client.Service)}
	}

	best := slices.MaxFunc(candidates, func(a, b *Service) int {
		return a.suitability(client.Addr) - b.suitability(client.Addr)
	})
	listener := Listener{Service: best}
	if best.accepts(client.Addr) {
		return listener
	}
	if best.isBehindProxy(client.Addr) {
		listener.Forwarded = true
	} else {
		listener.Problem = best.notListening(client.Addr)
	}
	return listener
}

// candidates returns the services that the client could mean, regardless of the addresses on which they listen.
func (c *Config) candidates(client Client) []*Service {
	if client.Service != "" {
		return c.servicesNamed(client.Service)
	}

	standard := c.servicesNamed(portSMTP)
	if client.LogsIn && !slices.ContainsFunc(standard, (*Service).offersLogin) {
		for _, port := range []string{portSubmission, portSubmissions} {
			submission := c.servicesNamed(port)
			if slices.ContainsFunc(submission, (*Service).offersLogin) {
				return submission
			}
		}
	}
	if len(standard) > 0 {
		return standard
	}
	return c.selectServices(func(s *Service) bool {
		return s.typ == TypeInet && s.receivesMail() && !parseListener(s.name).isPublished() && !s.bypassesFilter()
	})
}

// servicesNamed returns the services that receive mail under a name or name/type. A name without a host, such as "587" or
// "submission", stands for that port on any address.
func (c *Config) servicesNamed(name string) []*Service {
	wanted := parseListener(strings.TrimSuffix(name, "/"+TypeInet))
	return c.selectServices(func(s *Service) bool {
		if !s.receivesMail() {
			return false
		}
		if s.typ != TypeInet {
			return s.name == name || s.String() == name
		}
		own := parseListener(s.name)
		return own.port == wanted.port && (wanted.host == "" || wanted.host == own.host)
	})
}

func (c *Config) selectServices(condition func(*Service) bool) []*Service {
	var selected []*Service
	for _, s := range c.services {
		if condition(s) {
			selected = append(selected, s)
		}
	}
	return selected
}

// receivesMail reports whether a message can enter Postfix through the service.
func (s *Service) receivesMail() bool {
	return s.command == "smtpd" || s.command == "postscreen" || s.command == "pickup"
}

func (s *Service) offersLogin() bool {
	return !s.disabled && s.Server().enabled("smtpd_sasl_auth_enable")
}

// accepts reports whether the service listens on an address that the client can connect to.
func (s *Service) accepts(client netip.Addr) bool {
	if s.disabled {
		return false
	}
	if s.typ != TypeInet {
		return true
	}
	return slices.ContainsFunc(s.addresses(), func(own netip.Addr) bool {
		sameProtocol := !client.IsValid() || client.Is4() == own.Is4()
		return sameProtocol && (!own.IsLoopback() || client.IsLoopback())
	})
}

// IsPublic reports whether any host on the Internet can send to the service, as far as the configuration tells. A private or loopback
// address counts only if a proxy or NAT is declared, and a service that requires a client certificate does not count.
func (s *Service) IsPublic() bool {
	server := s.Server()
	requiresTLS := strings.EqualFold(server.Value("smtpd_tls_security_level"), "encrypt") || server.enabled("smtpd_enforce_tls") ||
		server.enabled("smtpd_tls_wrappermode")
	if s.typ != TypeInet || s.disabled || requiresTLS && server.enabled("smtpd_tls_req_ccert") {
		return false
	}
	if s.Value(s.command+"_upstream_proxy_protocol") != "" {
		return true
	}
	isBehindNAT := s.Value("proxy_interfaces") != "" && parseListener(s.name).isPublished()
	return slices.ContainsFunc(s.addresses(), func(own netip.Addr) bool {
		return !own.IsLoopback() && !own.IsLinkLocalUnicast() && (!own.IsPrivate() || isBehindNAT)
	})
}

// isBehindProxy reports whether the configuration suggests that a program on this host forwards clients to a service that
// they cannot reach directly.
func (s *Service) isBehindProxy(client netip.Addr) bool {
	own := parseListener(s.name)
	wholeInstanceIsLocal := own.host == "" && strings.EqualFold(s.Value("inet_interfaces"), "loopback-only")
	if s.disabled || wholeInstanceIsLocal || !s.isLoopbackOnly() {
		return false
	}

	// With these settings, the proxy passes on the address of the client.
	if s.Value("smtpd_authorized_xclient_hosts") != "" || s.Value(s.command+"_upstream_proxy_protocol") != "" {
		return true
	}
	return !client.IsValid() && own.host != "" && !own.isPublished()
}

// suitability ranks the services on one port. A client most likely connects to an address that resembles its own.
func (s *Service) suitability(client netip.Addr) int {
	const (
		unreachable = iota
		behindProxy
		otherScope
		anyAddress
		sameScope // plus the number of leading bits in common
	)
	if !s.accepts(client) {
		if s.isBehindProxy(client) {
			return behindProxy
		}
		return unreachable
	}

	best := otherScope
	for _, own := range s.addresses() {
		switch {
		case own.IsUnspecified():
			best = max(best, anyAddress)
		case own.IsLoopback() == client.IsLoopback() && own.IsPrivate() == client.IsPrivate():
			best = max(best, sameScope+commonBits(own, client))
		}
	}
	return best
}

// commonBits returns the length of the longest prefix that contains both addresses.
func commonBits(a, b netip.Addr) int {
	bits := a.BitLen()
	for bits > 0 && !netip.PrefixFrom(a, bits).Contains(b) {
		bits--
	}
	return bits
}

// noSuchListener returns the problem of a client for which master.cf has no service.
func (c *Config) noSuchListener(name string) *Problem {
	problem := &Problem{
		Kind:    InvalidConfig,
		Message: "master.cf has no SMTP service on port 25",
		Hint:    "add the service to master.cf",
		Fatal:   true,
	}
	if name != "" {
		problem.Message = fmt.Sprintf("master.cf has no service %q that receives mail", name)
	}

	var names []string
	for _, s := range c.selectServices((*Service).receivesMail) {
		names = append(names, s.name)
	}
	if len(names) > 0 {
		problem.Hint += ", or trace one of " + strings.Join(names, ", ")
	}
	return problem
}

// notListening returns the problem of a client that the service does not accept.
func (s *Service) notListening(client netip.Addr) *Problem {
	problem := &Problem{
		Kind:    InvalidConfig,
		Service: s.String(),
		Fatal:   true,
	}
	switch {
	case s.disabled:
		problem.Parameter = "master_service_disable"
		problem.Message = "master_service_disable turns off the service " + s.String()
		problem.Hint = "change master_service_disable"
	case client.IsValid() && !s.config.hasProtocolOf(client):
		problem.Parameter = "inet_protocols"
		problem.Message = fmt.Sprintf("inet_protocols excludes the IP version of %s", client)
		problem.Hint = "set inet_protocols = all"
	case parseListener(s.name).host == "":
		problem.Parameter = "inet_interfaces"
		problem.Message = fmt.Sprintf("the service %s listens only on inet_interfaces = %s", s, s.config.Value("inet_interfaces"))
		problem.Hint = "add an address that the client can reach, or trace a client on this host, as with --client 127.0.0.1"
	default:
		problem.Message = fmt.Sprintf("the service %s listens on no address that the client can reach", s)
		problem.Hint = "change its address in master.cf, or trace a client on this host, as with --client 127.0.0.1"
	}
	return problem
}
