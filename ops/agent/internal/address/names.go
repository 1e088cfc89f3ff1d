package address

// This file finds the names and addresses for the self-signed certificate of the HTTPS API.

import (
	"cmp"
	"context"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"postraft/cluster"
)

// nameLookupTimeout is short, because the start of the agent waits for the first lookup.
const nameLookupTimeout = time.Second

// validHostName matches the DNS names that a certificate can contain.
var validHostName = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*$`)

// OfListener returns the HOST:PORT at which other hosts reach a listen address such as 0.0.0.0:7953.
func (a Advertised) OfListener(listen string) string {
	_, port, _ := net.SplitHostPort(listen)
	host := cmp.Or(HostOf(listen), a.IP.String())
	return net.JoinHostPort(host, port)
}

// OfInterfaces returns the IP addresses of this host, except link-local ones.
func OfInterfaces() []string {
	var list []string
	addresses, _ := net.InterfaceAddrs()
	for _, ip := range ipsOf(addresses) {
		if !ip.IsLinkLocalUnicast() {
			list = append(list, ip.String())
		}
	}
	return list
}

// HostNames returns the names and configured addresses by which the clients of a listen address may know this host. addresses is the
// result of OfInterfaces.
func (a Advertised) HostNames(ctx context.Context, node cluster.Config, listen string, addresses []string) []string {
	hostname, _ := os.Hostname()
	candidates := []string{node.Name, hostname, "localhost", HostOf(node.Advertise), HostOf(a.OfListener(listen))}
	if !IsLoopback(listen) {
		addresses = append(slices.Clone(addresses), a.IP.String())
		candidates = append(candidates, lookUpNames(ctx, hostname, addresses, node.Join)...)
	}

	var names []string
	for _, name := range candidates {
		name = strings.ToLower(strings.TrimSuffix(name, "."))
		if validHostName.MatchString(name) || net.ParseIP(name) != nil {
			names = append(names, name)
		}
	}
	return names
}

// lookUpNames asks DNS for the names of this host's addresses, for the join hosts that have one of
// these addresses, and for the canonical form of hostname. Failed lookups leave empty names.
func lookUpNames(ctx context.Context, hostname string, addresses, joinHosts []string) []string {
	ctx, cancel := context.WithTimeout(ctx, nameLookupTimeout)
	defer cancel()
	isOwn := func(ip net.IP) bool {
		return ip.IsLoopback() || slices.Contains(addresses, ip.String())
	}

	var lookups sync.WaitGroup
	reverseNames := make([][]string, len(addresses))
	for i, address := range addresses {
		lookups.Go(func() { reverseNames[i], _ = net.DefaultResolver.LookupAddr(ctx, address) })
	}
	joinNames := make([]string, len(joinHosts))
	for i, member := range joinHosts {
		lookups.Go(func() {
			ips, _ := lookUpIPs(ctx, HostOf(member))
			if slices.ContainsFunc(ips, isOwn) {
				joinNames[i] = HostOf(member)
			}
		})
	}
	canonical, _ := net.DefaultResolver.LookupCNAME(ctx, hostname)
	lookups.Wait()

	names := slices.Concat(reverseNames...)
	names = append(names, joinNames...)
	return append(names, canonical)
}
