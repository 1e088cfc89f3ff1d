package devcluster

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"postraft/ops/api"
)

const (
	// DefaultBasePort is where the search for free ports starts.
	DefaultBasePort = 17950

	lastBasePort = 30000
	basePortStep = 30

	portsPerNode = 3 // raft, gossip and HTTP
	maxPort      = 65535

	// basePortFile keeps the base port for the next run, because the nodes know each other by address.
	basePortFile = "base-port"
)

// A portRange assigns loopback ports to the nodes of a cluster. Nodes are counted from 0.
type portRange struct {
	base  int
	nodes int

	// withConsole appends a port for each node's HTTPS API, and one for the console.
	withConsole bool
}

func (r portRange) raftAddress(node int) string {
	return loopback(r.base + 2*node)
}

func (r portRange) gossipAddress(node int) string {
	return loopback(r.base + 2*node + 1)
}

func (r portRange) httpAddress(node int) string {
	return loopback(r.base + 2*r.nodes + node)
}

func (r portRange) apiAddress(node int) string {
	return loopback(r.base + portsPerNode*r.nodes + node)
}

func (r portRange) consoleAddress() string {
	return loopback(r.base + r.size() - 1)
}

func (r portRange) size() int {
	if r.withConsole {
		return (portsPerNode+1)*r.nodes + 1
	}
	return portsPerNode * r.nodes
}

func loopback(port int) string {
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
}

// checkFree returns an error if any port of the range is in use for TCP or UDP.
func (r portRange) checkFree() error {
	for port := r.base; port < r.base+r.size(); port++ {
		tcp, err := net.Listen("tcp", loopback(port))
		if err != nil {
			return fmt.Errorf("port %d is not free: %w", port, err)
		}
		tcp.Close()
		udp, err := net.ListenPacket("udp", loopback(port))
		if err != nil {
			return fmt.Errorf("port %d is not free: %w", port, err)
		}
		udp.Close()
	}
	return nil
}

// choosePorts returns the ports of the cluster in dir, and records them there. Without a base port in
// the configuration, it uses the recorded one, or else searches for a free range.
func choosePorts(dir string, config Config) (portRange, error) {
	ports := portRange{
		base:        config.BasePort,
		nodes:       config.Nodes,
		withConsole: config.Demo,
	}
	file := filepath.Join(dir, basePortFile)
	if ports.base == 0 {
		// A missing or damaged file leaves the base at zero.
		recorded, _ := os.ReadFile(file)
		ports.base, _ = strconv.Atoi(strings.TrimSpace(string(recorded)))
	}

	var err error
	if ports.base == 0 {
		ports, err = findFreePorts(ports)
	} else {
		err = ports.checkUsable()
	}
	if err != nil {
		return portRange{}, err
	}
	if err := os.WriteFile(file, fmt.Appendln(nil, ports.base), 0o644); err != nil {
		return portRange{}, configError(err)
	}
	return ports, nil
}

func (r portRange) checkUsable() error {
	if r.base < 1 || r.base > maxPort-r.size()+1 {
		return api.Errorf(api.Usage, "--base-port %d: the cluster needs %d consecutive ports between 1 and %d",
			r.base, r.size(), maxPort)
	}
	if err := r.checkFree(); err != nil {
		return configError(err).Advise("choose other ports with --base-port")
	}
	return nil
}

// findFreePorts returns the given range with the first base port at which it is free.
func findFreePorts(ports portRange) (portRange, error) {
	for ports.base = DefaultBasePort; ports.base <= lastBasePort; ports.base += basePortStep {
		if ports.checkFree() == nil {
			return ports, nil
		}
	}
	return portRange{}, api.Errorf(api.Config, "no range of free ports between %d and %d", DefaultBasePort, lastBasePort).
		Advise("choose one with --base-port")
}

// unusedAddresses returns distinct loopback addresses whose ports the kernel has chosen.
func unusedAddresses(count int) ([]string, error) {
	var addresses []string
	for range count {
		listener, err := net.Listen("tcp", loopback(0))
		if err != nil {
			return nil, fmt.Errorf("find a free port: %w", err)
		}
		defer listener.Close() // Until the function returns, the kernel cannot choose this port again.
		addresses = append(addresses, listener.Addr().String())
	}
	return addresses, nil
}
