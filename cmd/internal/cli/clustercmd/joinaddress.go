package clustercmd

// This file recognizes two arguments of "postraft join" that do not lead to another member: a file, which is usually an invitation, and
// the address of this node. The agent would report the first as an unknown host, and skips the second, so that all nodes can share a list.

import (
	"context"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"

	"postraft/cluster/gossip"
	"postraft/dict/tablefile"
	"postraft/ops/api"
)

const joinAnotherNode = `give the address of another node, as "postraft members" shows it there`

// explainJoinError names an argument that is a file. The error keeps its kind, and with that its exit code.
func explainJoinError(err error, addresses []string) error {
	position := slices.IndexFunc(addresses, isFileName)
	if position < 0 || api.HasKind(err, api.Refused) {
		return err
	}
	const cause = "the argument %q is a file name, not the address of a member"
	file := addresses[position]
	return api.Errorf(api.Classify(err).Kind, cause, file).
		WithCause(cause, file).
		Advise("if the file has an invitation, run: postraft init --join %s", tablefile.ShellQuote(file))
}

func isFileName(argument string) bool {
	if info, err := os.Stat(argument); err == nil && info.Mode().IsRegular() {
		return true
	}
	return strings.Contains(argument, "/") && !strings.Contains(argument, "://")
}

func ownAddressError(address string) *api.Error {
	const cause = "no other node was contacted, because %s is this node's own address"
	return api.Errorf(api.Retry, cause, address).WithCause(cause, address).Advise(joinAnotherNode)
}

// areOwnAddresses reports whether all addresses lead to the node with a gossip address.
func areOwnAddresses(ctx context.Context, addresses []string, ownGossip string) bool {
	own, err := netip.ParseAddrPort(ownGossip)
	if err != nil {
		return false
	}
	isOther := func(ip netip.Addr) bool {
		// "localhost" means this node, except in a trial cluster, whose nodes may differ only in their loopback addresses.
		isThisHost := ip.IsLoopback() && !own.Addr().IsLoopback()
		return ip.Unmap() != own.Addr() && !isThisHost
	}
	for _, address := range addresses {
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			host = address
			port = gossip.DefaultPort
		}
		if port != strconv.Itoa(int(own.Port())) {
			return false
		}
		ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
		if err != nil || slices.ContainsFunc(ips, isOther) {
			return false
		}
	}
	return true
}
