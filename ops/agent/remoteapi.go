package agent

import (
	"context"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"postraft/ops/internal/server"
	"postraft/ops/internal/task"
)

const (
	// nameLookupInterval is how often the names of this host are looked up for its certificate.
	nameLookupInterval = time.Hour

	// nameLookupTimeout is short, because the start of the agent waits for the first lookup.
	nameLookupTimeout = time.Second
)

// validHostName matches the DNS names that a certificate can contain.
var validHostName = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*$`)

// serveRemoteAPI serves the API and the console over HTTPS, unless the setting api is empty.
func (a *agent) serveRemoteAPI(ctx context.Context) {
	address := a.settings.api
	if address == "" {
		return
	}
	if !a.settings.hasAPICertificate() {
		a.renewSelfSigned(ctx)
	}
	a.keepProxySecretCurrent(ctx)

	listen := func(ctx context.Context) (net.Listener, error) {
		listener, err := server.ListenTLS(ctx, address, a.certificate)
		if err != nil {
			return nil, err
		}
		a.log.Info("serving the HTTPS API", "address", address, "fingerprint", a.certificate.Fingerprint())
		return listener, nil
	}
	serve := a.ensureServing(listen, a.apiServer.ServeRemote)
	a.retryLoop(ctx, task.Failure{Setting: "api", Effect: "not listening on " + address}, func(ctx context.Context) error {
		// The files may become unusable while the port is open.
		if _, err := a.certificate.Load(); err != nil {
			return err
		}
		return serve(ctx)
	})
}

// apiAddress returns the HOST:PORT at which other hosts reach the API.
func (a *agent) apiAddress() string {
	_, port, _ := net.SplitHostPort(a.settings.api)
	host := hostOf(a.settings.api)
	if host == "" {
		host = a.address.ip.String()
	}
	return net.JoinHostPort(host, port)
}

// renewSelfSigned creates the API's self-signed certificate, and keeps it valid for this host.
func (a *agent) renewSelfSigned(ctx context.Context) {
	var names, addresses []string
	var lastLookup time.Time
	failure := task.Failure{Setting: "api", Effect: "the agent cannot create or renew its certificate"}
	a.retryLoop(ctx, failure, func(ctx context.Context) error {
		if time.Since(lastLookup) > nameLookupInterval {
			addresses = interfaceAddresses()
			names = a.hostNames(ctx, addresses)
			lastLookup = time.Now()
		}
		return a.certificate.Renew(time.Now(), names, addresses)
	})
}

// interfaceAddresses returns the IP addresses of this host, except link-local ones.
func interfaceAddresses() []string {
	var list []string
	addresses, _ := net.InterfaceAddrs()
	for _, ip := range ipsOf(addresses) {
		if !ip.IsLinkLocalUnicast() {
			list = append(list, ip.String())
		}
	}
	return list
}

// hostNames returns the names and configured addresses by which clients may know this host.
func (a *agent) hostNames(ctx context.Context, addresses []string) []string {
	node := a.settings.Node
	hostname, _ := os.Hostname()
	candidates := []string{node.Name, hostname, "localhost", hostOf(node.Advertise), hostOf(a.apiAddress())}
	if !isLoopback(a.settings.api) {
		addresses = append(slices.Clone(addresses), a.address.ip.String())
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
			ips, _ := lookUpIPs(ctx, hostOf(member))
			if slices.ContainsFunc(ips, isOwn) {
				joinNames[i] = hostOf(member)
			}
		})
	}
	canonical, _ := net.DefaultResolver.LookupCNAME(ctx, hostname)
	lookups.Wait()

	names := slices.Concat(reverseNames...)
	names = append(names, joinNames...)
	return append(names, canonical)
}
