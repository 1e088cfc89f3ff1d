package maincf

// Postfix derives the defaults of myhostname, mydomain and mynetworks from the host and from other parameters. "postconf -d" ignores
// the latter, so this file computes them.

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"postraft/dict"
)

// fallbackDomain is the domain of a host whose name has none.
const fallbackDomain = "localdomain"

// hostFacts describe the host on which Postfix is assumed to run.
type hostFacts struct {
	name     string
	networks []netip.Prefix // the address of each interface, with the length of its subnet
}

// interfaceNetworks returns the IP addresses of this host with their subnets, or none if they are not available.
func interfaceNetworks() []netip.Prefix {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return nil
	}
	var networks []netip.Prefix
	for _, addr := range addrs {
		network, err := netip.ParsePrefix(addr.String())
		if err == nil {
			networks = append(networks, network)
		}
	}
	return networks
}

// addHostDefaults sets those of the three parameters that have no assignment (mail_params.c).
func (p *Parameters) addHostDefaults(host hostFacts) error {
	if !p.isAssigned("myhostname") {
		p.values["myhostname"] = quote(host.name)
		switch {
		case strings.Contains(host.name, "."):
		case p.isAssigned("mydomain"):
			p.values["myhostname"] += ".$mydomain"
		default:
			p.values["myhostname"] += "." + fallbackDomain
		}
	}

	if !p.isAssigned("mydomain") {
		hostname, err := p.Expand("myhostname")
		if err != nil {
			return err
		}
		_, domain, _ := strings.Cut(hostname.Text, ".")
		p.values["mydomain"] = quote(cmp.Or(domain, fallbackDomain))
	}

	if !p.isAssigned("mynetworks") {
		networks, err := p.defaultNetworks(host)
		if err != nil {
			return err
		}
		p.values["mynetworks"] = quote(networks)
	}
	return nil
}

// defaultNetworks returns the default of mynetworks (mynetworks.c).
func (p *Parameters) defaultNetworks(host hostFacts) (string, error) {
	style, err := p.Expand("mynetworks_style")
	if err != nil {
		return "", err
	}
	own, err := p.ownNetworks(host)
	if err != nil {
		return "", err
	}

	var patterns []string
	for _, network := range own {
		network, err := applyStyle(network, style.Text)
		if err != nil {
			return "", p.locate("mynetworks_style", err)
		}
		pattern := network.String()
		if network.Addr().Is6() {
			pattern = fmt.Sprintf("[%s]/%d", network.Addr(), network.Bits())
		}
		if !slices.Contains(patterns, pattern) {
			patterns = append(patterns, pattern)
		}
	}
	return strings.Join(patterns, " "), nil
}

// ownNetworks returns the addresses that inet_interfaces and inet_protocols select, with their subnets, in sorted order.
func (p *Parameters) ownNetworks(host hostFacts) ([]netip.Prefix, error) {
	interfaces, err := p.Expand("inet_interfaces")
	if err != nil {
		return nil, err
	}
	protocols, err := p.Expand("inet_protocols")
	if err != nil {
		return nil, err
	}

	var own []netip.Prefix
	for _, name := range dict.Words(strings.ToLower(interfaces.Text)) {
		own = append(own, host.networksOf(name)...)
	}
	enabled := dict.Words(strings.ToLower(protocols.Text))
	own = slices.DeleteFunc(own, func(network netip.Prefix) bool {
		protocol := "ipv6"
		if network.Addr().Is4() {
			protocol = "ipv4"
		}
		return !slices.Contains(enabled, "all") && !slices.Contains(enabled, protocol)
	})
	slices.SortFunc(own, func(a, b netip.Prefix) int { return a.Addr().Compare(b.Addr()) })
	return own, nil
}

// networksOf returns the networks of one word of inet_interfaces. An address of another host has no known subnet, and a
// hostname stands for all interfaces, because no resolver is asked.
func (h hostFacts) networksOf(name string) []netip.Prefix {
	networks := slices.Clone(h.networks)
	if name == "loopback-only" || name == "localhost" {
		return slices.DeleteFunc(networks, func(network netip.Prefix) bool { return !network.Addr().IsLoopback() })
	}
	addr, err := netip.ParseAddr(strings.Trim(name, "[]"))
	if err != nil {
		return networks
	}
	for _, network := range networks {
		if network.Addr() == addr {
			return []netip.Prefix{network}
		}
	}
	return []netip.Prefix{netip.PrefixFrom(addr, addr.BitLen())}
}

// applyStyle returns the network that a value of mynetworks_style trusts for an interface.
func applyStyle(network netip.Prefix, style string) (netip.Prefix, error) {
	addr := network.Addr()
	bits := network.Bits()
	switch strings.ToLower(style) {
	case "host":
		bits = addr.BitLen()
	case "subnet":
	case "class":
		if addr.Is4() {
			bits, _ = net.IP(addr.AsSlice()).DefaultMask().Size() // that of its class A, B or C network
		}
	default:
		return netip.Prefix{}, errors.New("the value is none of host, subnet and class")
	}
	return addr.Prefix(bits)
}
