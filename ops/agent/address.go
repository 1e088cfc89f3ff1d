package agent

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

// resolveTimeout is how long the start waits for DNS. Then the node starts with what it has found.
const resolveTimeout = 3 * time.Second

// containerBridge matches network interfaces that lead only to containers and virtual machines on this host. Docker gives
// docker0 the same address on every host.
var containerBridge = regexp.MustCompile(`^(docker|br-[0-9a-f]{12}$|podman|cni|virbr|lxcbr|lxdbr|incusbr)`)

// setAddress finds out how the other nodes reach this one, and sets Advertise and GossipIP of c. It uses Advertise if that
// is set, otherwise the host of Bind or Gossip, otherwise the address from which this host reaches the others. Of several
// addresses of a host name, it prefers the GossipIP that c has.
//
// If these settings cannot be used, for example because DNS is down, setAddress returns the error. It then sets GossipIP to
// the address from which this host reaches the others, or to nil if there is none.
func setAddress(ctx context.Context, c *cluster.Config) (err error) {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	advertise, bind, gossipBind := hostOf(c.Advertise), hostOf(c.Bind), hostOf(c.Gossip)
	c.Advertise = cmp.Or(advertise, bind, gossipBind)
	if c.Advertise != "" {
		var ip net.IP
		if _, err = resolve(ctx, c, c.Advertise); err == nil {
			ip, err = resolve(ctx, c, cmp.Or(advertise, gossipBind, bind))
		}
		if err == nil {
			c.GossipIP = ip
			return nil
		}
	}
	var notFound error
	c.GossipIP, notFound = findAddress(ctx, c)
	if c.Advertise == "" || onLoopback(c.Advertise) {
		c.Advertise = c.GossipIP.String()
	}
	return cmp.Or(err, notFound)
}

// hostOf returns the host of HOST or HOST:PORT. It returns "" for 0.0.0.0 and [::], which mean every address of this host.
func hostOf(address string) string {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		host = strings.Trim(address, "[]")
	}
	if ip := net.ParseIP(host); ip != nil && ip.IsUnspecified() {
		return ""
	}
	return host
}

// onLoopback reports whether the host of HOST or HOST:PORT is localhost or a loopback address. It does not resolve other
// names: /etc/hosts often maps a host's own name to a loopback address, which other hosts cannot reach.
func onLoopback(address string) bool {
	host := hostOf(address)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}

// reachableAt reports whether the other nodes can reach this host at ip. They can use a loopback address only if all of
// them are on this host.
func reachableAt(ip net.IP, c *cluster.Config) bool {
	return !ip.IsLoopback() || !slices.ContainsFunc(c.Join, func(member string) bool { return !onLoopback(member) })
}

// resolve returns the IP address of a host name or address that is configured for this node.
func resolve(ctx context.Context, c *cluster.Config, host string) (net.IP, error) {
	ips, err := lookup(ctx, host)
	if err != nil {
		return nil, fmt.Errorf("find the address that the other nodes use for this one: %w", err)
	}
	first := ips[0]
	ips = slices.DeleteFunc(ips, func(ip net.IP) bool {
		return !reachableAt(ip, c) || ip.IsLoopback() && !onLoopback(host)
	})
	if len(ips) == 0 {
		return nil, fmt.Errorf("the other nodes cannot reach this one at %s, which is %s on this host: "+
			"set advertise to an address that they can reach, or correct /etc/hosts", host, first)
	}
	return ips[max(0, slices.IndexFunc(ips, c.GossipIP.Equal))], nil
}

// lookup returns the addresses of a host, IPv4 first. If some nodes have only IPv4, all nodes must use it.
func lookup(ctx context.Context, host string) ([]net.IP, error) {
	ips, err := net.DefaultResolver.LookupIP(ctx, "ip", host)
	var dns *net.DNSError
	if errors.As(err, &dns) && (dns.IsTimeout || dns.IsTemporary) {
		dns.Err = "DNS does not answer" // else it has the port of this attempt, and each attempt would be logged
	}
	slices.SortStableFunc(ips, func(a, b net.IP) int { return cmp.Compare(len(b.To4()), len(a.To4())) })
	return ips, err
}

// findAddress returns the local address of this host's route to the join hosts. If there are none, or DNS does not work, it
// tries the members that the node knew when it stopped, then the default route, then the addresses of all interfaces.
func findAddress(ctx context.Context, c *cluster.Config) (net.IP, error) {
	var targets []string
	for _, member := range c.Join {
		found, _ := gossip.Resolve(ctx, member)
		slices.SortStableFunc(found, func(a, b string) int { return strings.Count(a, "[") - strings.Count(b, "[") }) // IPv4 first, see lookup
		targets = append(targets, found...)
	}
	known, _ := gossip.ReadKnown(store.Dir(c.DataDir).Path(store.KnownMembers))
	targets = append(targets, slices.Sorted(maps.Values(known))...)
	targets = append(targets, "192.0.2.1:7951", "[2001:db8::1]:7951") // reserved for documentation: the default route leads there
	for _, target := range targets {
		conn, err := net.Dial("udp", target) // sends nothing, but lets the kernel choose the local address
		if err != nil {
			continue
		}
		ip := conn.LocalAddr().(*net.UDPAddr).IP
		conn.Close()
		if reachableAt(ip, c) {
			return ip, nil
		}
	}
	interfaces, _ := net.Interfaces()
	for _, i := range interfaces {
		addresses, _ := i.Addrs()
		for _, a := range addresses {
			n, ok := a.(*net.IPNet)
			if ok && n.IP.IsGlobalUnicast() && i.Flags&net.FlagUp != 0 && !containerBridge.MatchString(i.Name) {
				return n.IP, nil
			}
		}
	}
	return nil, errors.New("no address of this host can be reached by the other nodes: " +
		"wait for the network, or set advertise to the address that they use for this one")
}

// onThisHost reports whether an interface of this host has the address.
func onThisHost(ip net.IP) bool {
	addresses, err := net.InterfaceAddrs()
	return err != nil || ip.IsLoopback() || slices.ContainsFunc(addresses, func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && n.IP.Equal(ip)
	})
}

// movedRounds is how many times in a row another address must be found before the node starts again with it. So an interface that
// is away for a moment costs nothing.
const movedRounds = 2

// A nodeAddress is the address that the node has told the others.
type nodeAddress struct {
	ip    net.IP
	wrong error // why it is not that of the settings; nil if it is
	here  bool  // this host had it when the node started; false behind NAT
}

// keepAddress finds out whether the other nodes still reach this one at the address that it has told them. If they need another
// one, the agent starts its node again. As long as the node has a leader and the host has the address, nothing is to be done.
func (g *agent) keepAddress(ctx context.Context) {
	told, first, moved := g.address, true, 0
	g.keep(ctx, "advertise: the other nodes may not reach this one", func(ctx context.Context) error {
		here := onThisHost(told.ip)
		if first || told.wrong == nil && here == told.here && g.node.Status().Leader != "" {
			first, moved = false, 0
			return told.wrong
		}
		now := g.settings.Node
		now.GossipIP = told.ip
		err := setAddress(ctx, &now)
		switch {
		case err != nil:
			moved = 0
			return err
		case !now.GossipIP.Equal(told.ip):
			if moved++; moved == movedRounds {
				g.failed <- fmt.Errorf("its address is %s now, no longer %s: %w", now.GossipIP, told.ip, cluster.ErrRestart)
			}
		case told.here && !here:
			return configError("this host no longer has the address %s", told.ip).
				Advise("give it back, or correct advertise or bind in postraft.cf and restart the agent")
		default:
			moved, told.wrong = 0, nil
		}
		return nil
	})
}
