package gossip

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"postraft/cluster/peer"
)

// Resolve returns all addresses IP:PORT of these names, and the errors of the names that have none. A name is HOST, HOST:PORT,
// or _SERVICE._tcp.DOMAIN for SRV records. Memberlist's own resolver is not used, because it asks the first name server before
// it reads /etc/hosts.
func Resolve(ctx context.Context, names ...string) (addresses []string, failed error) {
	addresses, errs := resolveAll(ctx, peer.SystemNetwork{}, names)
	return addresses, errors.Join(errs...)
}

// resolveAll returns the addresses of all names, and an error or nil for each name. An SRV name can have both addresses and an error.
// The names are resolved concurrently, so that one slow name does not use up the time of the others.
func resolveAll(ctx context.Context, network peer.Network, names []string) (addresses []string, errs []error) {
	found := make([][]string, len(names))
	errs = make([]error, len(names))
	var lookups sync.WaitGroup
	for i, name := range names {
		lookups.Go(func() { found[i], errs[i] = resolveName(ctx, network, name) })
	}
	lookups.Wait()
	return slices.Concat(found...), errs
}

func resolveName(ctx context.Context, network peer.Network, name string) ([]string, error) {
	host, port, err := net.SplitHostPort(name)
	if err == nil {
		return resolveHost(ctx, network, host, port)
	}
	if !strings.HasPrefix(name, "_") {
		return resolveHost(ctx, network, strings.Trim(name, "[]"), DefaultPort)
	}
	records, err := network.LookupSRV(ctx, name)
	errs := []error{err}
	var addresses []string
	for _, record := range records {
		found, err := resolveHost(ctx, network, record.Target, strconv.Itoa(int(record.Port)))
		addresses = append(addresses, found...)
		errs = append(errs, err)
	}
	return addresses, errors.Join(errs...)
}

func resolveHost(ctx context.Context, network peer.Network, host, port string) ([]string, error) {
	ips, err := network.LookupHost(ctx, host)
	if err != nil {
		return nil, err
	}
	addresses := make([]string, len(ips))
	for i, ip := range ips {
		addresses[i] = net.JoinHostPort(ip, port)
	}
	return addresses, nil
}
