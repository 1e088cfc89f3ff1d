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
	basePortStep = 30 // leaves room for the largest cluster

	portsPerNode = 3 // raft, gossip and HTTP
	maxPort      = 65535

	// basePortFile keeps the base port for the next run, because the nodes know each other by address.
	basePortFile = "base-port"
)

// A portRange assigns loopback ports to the nodes of a cluster. Nodes are counted from 0.
type portRange struct {
	base  int
	nodes int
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

func (r portRange) size() int {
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

// choosePorts returns the ports of the cluster in dir, and records them there. If base is zero, it
// uses the recorded range, or else searches for a free one.
func choosePorts(dir string, base, nodes int) (portRange, error) {
	file := filepath.Join(dir, basePortFile)
	if base == 0 {
		// A missing or damaged file leaves base at zero.
		recorded, _ := os.ReadFile(file)
		base, _ = strconv.Atoi(strings.TrimSpace(string(recorded)))
	}

	var ports portRange
	var err error
	if base == 0 {
		ports, err = findFreePorts(nodes)
	} else {
		ports, err = usePorts(base, nodes)
	}
	if err != nil {
		return portRange{}, err
	}
	if err := os.WriteFile(file, fmt.Appendln(nil, ports.base), 0o644); err != nil {
		return portRange{}, configError(err)
	}
	return ports, nil
}

// usePorts returns the range that starts at base, if it is valid and free.
func usePorts(base, nodes int) (portRange, error) {
	ports := portRange{base: base, nodes: nodes}
	if base < 1 || base+ports.size()-1 > maxPort {
		return portRange{}, api.Errorf(api.Usage, "--base-port %d: want room for %d ports below 65536", base, ports.size())
	}
	if err := ports.checkFree(); err != nil {
		return portRange{}, configError(err).Advise("choose other ports with --base-port")
	}
	return ports, nil
}

func findFreePorts(nodes int) (portRange, error) {
	for base := DefaultBasePort; base <= lastBasePort; base += basePortStep {
		ports := portRange{base: base, nodes: nodes}
		if ports.checkFree() == nil {
			return ports, nil
		}
	}
	return portRange{}, api.Errorf(api.Config, "no free ports from %d on", DefaultBasePort).Advise("choose some with --base-port")
}
