package agent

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
)

const (
	namesEvery   = time.Hour   // how often the names of this host are looked up
	namesTimeout = time.Second // the start of the agent waits for the first lookup
)

// hostName matches the names that a certificate can have.
var hostName = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*$`)

// apiAddress returns the HOST:PORT at which other hosts reach the API.
func (g *agent) apiAddress() string {
	_, port, _ := net.SplitHostPort(g.settings.api)
	return net.JoinHostPort(cmp.Or(hostOf(g.settings.api), g.address.ip.String()), port)
}

// keepOwnCertificate makes the certificate of the API, and renews it.
func (g *agent) keepOwnCertificate(ctx context.Context) {
	var names, addresses []string
	var lookedUp time.Time
	g.keep(ctx, "api: the agent cannot make or renew its certificate", func(ctx context.Context) error {
		if time.Since(lookedUp) > namesEvery {
			addresses = hostAddresses()
			names, lookedUp = g.hostNames(ctx, addresses), time.Now()
		}
		return g.certificate.Renew(time.Now(), names, addresses)
	})
}

// hostAddresses returns the addresses of this host's interfaces, without link-local ones.
func hostAddresses() (list []string) {
	addresses, _ := net.InterfaceAddrs()
	for _, a := range addresses {
		if n, ok := a.(*net.IPNet); ok && !n.IP.IsLinkLocalUnicast() {
			list = append(list, n.IP.String())
		}
	}
	return list
}

// hostNames returns the names of the host with these addresses, and the addresses that its settings give.
func (g *agent) hostNames(ctx context.Context, addresses []string) []string {
	node := g.settings.Node
	own, _ := os.Hostname()
	names := []string{node.Name, own, "localhost", hostOf(node.Advertise), hostOf(g.apiAddress())}
	if !onLoopback(g.settings.api) {
		names = append(names, lookupNames(ctx, own, append(addresses, g.address.ip.String()), node.Join)...)
	}
	for i, name := range names {
		names[i] = strings.ToLower(strings.TrimSuffix(name, "."))
	}
	return slices.DeleteFunc(names, func(name string) bool { return !hostName.MatchString(name) && net.ParseIP(name) == nil })
}

// lookupNames returns the full form of the host's own name, the names of its addresses, and the hosts in join that have one of
// these addresses. It leaves out what the resolver does not answer in time.
func lookupNames(ctx context.Context, own string, addresses, join []string) []string {
	ctx, cancel := context.WithTimeout(ctx, namesTimeout)
	defer cancel()
	var asking sync.WaitGroup
	reverse, members := make([][]string, len(addresses)), make([]string, len(join))
	for i, address := range addresses {
		asking.Go(func() { reverse[i], _ = net.DefaultResolver.LookupAddr(ctx, address) })
	}
	for i, member := range join {
		asking.Go(func() {
			ips, _ := lookup(ctx, hostOf(member))
			if slices.ContainsFunc(ips, func(ip net.IP) bool { return ip.IsLoopback() || slices.Contains(addresses, ip.String()) }) {
				members[i] = hostOf(member)
			}
		})
	}
	full, _ := net.DefaultResolver.LookupCNAME(ctx, own)
	asking.Wait()
	return slices.Concat(append(reverse, members, []string{full})...)
}
