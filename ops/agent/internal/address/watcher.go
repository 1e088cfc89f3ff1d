package address

// A node tells the others its IP address when it starts. If the host gets another one, for example by DHCP, the node must restart.

import (
	"context"
	"fmt"
	"net"

	"postraft/cluster"
	"postraft/ops/agent/config"
)

// checksBeforeMove is how many checks must find a new address before the node
// restarts with it. An interface that is down for a moment thus causes no restart.
const checksBeforeMove = 2

// Advertised is the address that the running node advertises.
type Advertised struct {
	IP net.IP

	wasLocal    bool  // an interface had the address when the node started; false behind NAT
	fallbackErr error // why the configured address is not used; nil if it is
}

// Choose calls Resolve for a node that is about to start. A fallback address is good enough for that, so it fails only if there is none.
func Choose(ctx context.Context, node *cluster.Config) (Advertised, error) {
	err := Resolve(ctx, node)
	if node.GossipIP == nil {
		return Advertised{}, err
	}
	return Advertised{IP: node.GossipIP, wasLocal: isLocalIP(node.GossipIP), fallbackErr: err}, nil
}

// A Watcher notices that the host has moved to another address.
type Watcher struct {
	Node       *cluster.Node
	Configured cluster.Config // as it was before Choose
	Advertised Advertised
	Restart    func(reason error) // restarts the node; the reason wraps cluster.ErrRestart

	started    bool // false until the first check, which directly follows the start of the node
	mismatches int  // how many checks have found another address
}

// Check returns an error if other nodes may be unable to reach the advertised address. One goroutine should call it periodically.
func (w *Watcher) Check(ctx context.Context) error {
	isLocal := isLocalIP(w.Advertised.IP)
	if w.started && w.isInDoubt(isLocal) {
		return w.resolveAgain(ctx, isLocal)
	}
	w.started = true
	w.mismatches = 0
	return w.Advertised.fallbackErr
}

// isInDoubt reports whether there is a sign that the address may be wrong. isLocal says whether an interface has it now.
func (w *Watcher) isInDoubt(isLocal bool) bool {
	isFallback := w.Advertised.fallbackErr != nil
	hasLeader := w.Node.Status().Leader != ""
	// A temporary IPv6 address may have been the only usable one at the start, while the kernel was still testing the stable one.
	return isFallback || isLocal != w.Advertised.wasLocal || !hasLeader || isTemporary(w.Advertised.IP)
}

// resolveAgain determines the address with which the node would start now, and restarts the node if that keeps being another one.
func (w *Watcher) resolveAgain(ctx context.Context, isLocal bool) error {
	node := w.Configured
	node.GossipIP = w.Advertised.IP // Resolve prefers this one if a name has several addresses.
	if err := Resolve(ctx, &node); err != nil {
		w.mismatches = 0
		return err
	}
	if !node.GossipIP.Equal(w.Advertised.IP) {
		w.mismatches++
		if w.mismatches == checksBeforeMove {
			w.Restart(fmt.Errorf("its address has changed from %s to %s: %w", w.Advertised.IP, node.GossipIP, cluster.ErrRestart))
		}
		return nil
	}
	if w.Advertised.wasLocal && !isLocal {
		return config.Errorf("this host no longer has the address %s", w.Advertised.IP).
			Advise("restore the address, or correct advertise or bind in postraft.cf and restart the agent")
	}
	w.mismatches = 0
	w.Advertised.fallbackErr = nil
	return nil
}
