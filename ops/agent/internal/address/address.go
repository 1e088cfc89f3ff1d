// Package address determines the address at which other nodes reach this one, notices when it changes, and finds the names of this host.
package address

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"postraft/cluster"
	"postraft/cluster/gossip"
	"postraft/cluster/store"
)

// ResolveTimeout is how long the start waits for DNS before it uses a fallback address.
const ResolveTimeout = 3 * time.Second

// containerBridge matches network interfaces that lead only to containers and virtual machines on
// this host. Docker gives docker0 the same address on every host.
var containerBridge = regexp.MustCompile(`^(docker|br-[0-9a-f]{12}$|podman|cni|virbr|lxcbr|lxdbr|incusbr)`)

// Resolve determines how other nodes reach this one, and sets config.Advertise and
// config.GossipIP. It uses the first host among Advertise, Bind and Gossip. If a name has several
// addresses, it prefers the current GossipIP. Without any such host, it detects the address.
//
// If the configured host is unusable, for example because DNS is down, Resolve returns that
// error and also sets a detected address as a fallback. GossipIP is nil if there is none.
func Resolve(ctx context.Context, config *cluster.Config) error {
	ctx, cancel := context.WithTimeout(ctx, ResolveTimeout)
	defer cancel()

	raftHost := cmp.Or(HostOf(config.Advertise), HostOf(config.Bind), HostOf(config.Gossip))
	gossipHost := cmp.Or(HostOf(config.Advertise), HostOf(config.Gossip), HostOf(config.Bind))
	config.Advertise = raftHost
	var configuredErr error
	if raftHost != "" {
		configuredErr = useConfiguredHosts(ctx, config, raftHost, gossipHost)
		if configuredErr == nil {
			return nil
		}
	}

	detected, err := detectAddress(ctx, config)
	config.GossipIP = detected
	if raftHost == "" || IsLoopback(raftHost) {
		config.Advertise = detected.String()
	}
	if configuredErr != nil {
		return configuredErr
	}
	return err
}

// useConfiguredHosts checks that both hosts are usable, and sets config.GossipIP.
func useConfiguredHosts(ctx context.Context, config *cluster.Config, raftHost, gossipHost string) error {
	if _, err := resolveOwnHost(ctx, config, raftHost); err != nil {
		return err
	}
	ip, err := resolveOwnHost(ctx, config, gossipHost)
	if err != nil {
		return err
	}
	config.GossipIP = ip
	return nil
}

// resolveOwnHost returns the IP address at which other nodes reach a name or address of this node.
func resolveOwnHost(ctx context.Context, config *cluster.Config, host string) (net.IP, error) {
	ips, err := lookUpIPs(ctx, host)
	if err != nil {
		return nil, fmt.Errorf("determine the advertise address: %w", err)
	}
	var usable []net.IP
	for _, ip := range ips {
		// /etc/hosts often maps the host's own name to a loopback address.
		loopbackByAccident := ip.IsLoopback() && !IsLoopback(host)
		if isReachableAt(ip, config) && !loopbackByAccident {
			usable = append(usable, ip)
		}
	}
	if len(usable) == 0 {
		return nil, fmt.Errorf("the other nodes cannot reach this one at %s, which is %s on this host: "+
			"set advertise to an address that they can reach, or correct /etc/hosts", host, ips[0])
	}
	if slices.ContainsFunc(usable, config.GossipIP.Equal) {
		return config.GossipIP, nil
	}
	return usable[0], nil
}

// lookUpIPs returns the addresses of a host. IPv4 comes first, because all nodes must use it if
// some have nothing else.
func lookUpIPs(ctx context.Context, host string) ([]net.IP, error) {
	ips, err := net.DefaultResolver.LookupIP(ctx, "ip", host)
	dnsErr, isDNSErr := errors.AsType[*net.DNSError](err)
	if isDNSErr && (dnsErr.IsTimeout || dnsErr.IsTemporary) {
		// The original text includes the source port, so each retry would be logged as a new error.
		dnsErr.Err = "DNS is not responding"
	}
	slices.SortStableFunc(ips, func(a, b net.IP) int { return cmp.Compare(len(b.To4()), len(a.To4())) })
	return ips, err
}

// detectAddress returns the source address of this host's route to the other nodes. If there is no
// such route, it returns the address of any suitable interface. It avoids temporary IPv6
// addresses, because the other nodes must still find this one after a reboot.
func detectAddress(ctx context.Context, config *cluster.Config) (net.IP, error) {
	dialer := net.Dialer{Control: preferStableSource}
	for _, target := range routeTargets(ctx, config) {
		// Connecting a UDP socket sends nothing, but makes the kernel choose the source address.
		conn, err := dialer.Dial("udp", target)
		if err != nil {
			continue
		}
		ip := conn.LocalAddr().(*net.UDPAddr).IP
		conn.Close()
		if isReachableAt(ip, config) {
			return ip, nil
		}
	}

	interfaces, _ := net.Interfaces()
	for _, iface := range interfaces {
		if iface.Flags&net.FlagUp == 0 || containerBridge.MatchString(iface.Name) {
			continue
		}
		addresses, _ := iface.Addrs()
		for _, ip := range ipsOf(addresses) {
			if ip.IsGlobalUnicast() && !isTemporary(ip) {
				return ip, nil
			}
		}
	}
	return nil, errors.New("no address of this host can be reached by the other nodes: " +
		"wait for the network, or set advertise to the address that they use for this one")
}

// routeTargets returns addresses whose routes lead towards the other nodes, best first: the join
// hosts, the members that the node knew when it stopped, and the default route.
func routeTargets(ctx context.Context, config *cluster.Config) []string {
	var targets []string
	for _, member := range config.Join {
		resolved, _ := gossip.Resolve(ctx, member)
		// IPv6 addresses are in brackets. They come last, as in lookUpIPs.
		slices.SortStableFunc(resolved, func(a, b string) int { return strings.Count(a, "[") - strings.Count(b, "[") })
		targets = append(targets, resolved...)
	}
	known, _ := gossip.ReadKnown(store.Dir(config.DataDir).Path(store.KnownMembers))
	targets = append(targets, slices.Sorted(maps.Values(known))...)

	// These are reserved for documentation, so only the default route leads there.
	return append(targets, "192.0.2.1:7951", "[2001:db8::1]:7951")
}

// HostOf returns the host of HOST or HOST:PORT. It returns "" for the wildcards 0.0.0.0 and [::].
func HostOf(address string) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		host = strings.Trim(address, "[]")
	}
	if net.ParseIP(host).IsUnspecified() {
		return ""
	}
	return host
}

// IsLoopback reports whether HOST or HOST:PORT names localhost or a loopback address. It does not
// resolve other names.
func IsLoopback(address string) bool {
	host := HostOf(address)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// isReachableAt reports whether the other nodes can use ip. A loopback address works only if they
// are all on this host.
func isReachableAt(ip net.IP, config *cluster.Config) bool {
	if !ip.IsLoopback() {
		return true
	}
	return !slices.ContainsFunc(config.Join, func(member string) bool { return !IsLoopback(member) })
}

// isLocalIP reports whether an interface of this host has the address. In case of doubt it does.
func isLocalIP(ip net.IP) bool {
	if ip.IsLoopback() {
		return true
	}
	addresses, err := net.InterfaceAddrs()
	return err != nil || slices.ContainsFunc(ipsOf(addresses), ip.Equal)
}

func ipsOf(addresses []net.Addr) []net.IP {
	var ips []net.IP
	for _, address := range addresses {
		if network, ok := address.(*net.IPNet); ok {
			ips = append(ips, network.IP)
		}
	}
	return ips
}
