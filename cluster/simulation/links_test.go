package simulation

import (
	"maps"
	"net/netip"
	"time"

	"postraft/cluster/internal/simnet"
)

// links is the state of the simulated network. The zero value connects everything without delay.
type links struct {
	roundTrip time.Duration
	cutOff    map[netip.Addr]bool      // the hosts on the far side of a partition
	down      map[netip.Addr]bool      // the hosts that are switched off
	drops     func(simnet.Packet) bool // a firewall or a faulty link; nil drops nothing
}

// connects reports whether two hosts can exchange packets, apart from drops.
func (l links) connects(a, b netip.Addr) bool {
	return !l.down[a] && !l.down[b] && l.cutOff[a] == l.cutOff[b]
}

func (l links) route(p simnet.Packet) (delay time.Duration, arrives bool) {
	from := p.From.Addr()
	to := p.To.Addr()
	if centreOf(from) != centreOf(to) {
		delay = l.roundTrip / 2
	}
	dropped := l.drops != nil && l.drops(p)
	return delay, l.connects(from, to) && !dropped
}

func centreOf(ip netip.Addr) int {
	return int(ip.As4()[2])
}

// applyLinks hands a copy of the links to the network, which reads them from other goroutines.
func (w *world) applyLinks() {
	frozen := w.links
	frozen.cutOff = maps.Clone(frozen.cutOff)
	frozen.down = maps.Clone(frozen.down)
	w.network.SetPolicy(frozen.route)
}

// partition cuts these agents off from the others. It replaces the previous partition.
func (w *world) partition(agents ...*agent) {
	w.record("partition %v from the others", agents)
	w.links.cutOff = map[netip.Addr]bool{}
	for _, a := range agents {
		w.links.cutOff[a.ip] = true
	}
	w.applyLinks()
}

// drop installs a firewall or a faulty link. It replaces the previous one in one step, whereas heal would let held packets through.
func (w *world) drop(what string, drops func(simnet.Packet) bool) {
	w.record("drop %s", what)
	w.links.drops = drops
	w.applyLinks()
}

// heal ends the partition and the drops.
func (w *world) heal() {
	w.record("heal the network")
	w.links.cutOff = nil
	w.links.drops = nil
	w.applyLinks()
}

// setPower switches a host on or off.
func (w *world) setPower(ip netip.Addr, on bool) {
	if w.links.down == nil {
		w.links.down = map[netip.Addr]bool{}
	}
	w.links.down[ip] = !on
	w.applyLinks()
}
