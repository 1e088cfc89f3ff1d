package chaos

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sort"
	"sync"
	"syscall"
	"time"

	"postraft/cmd/internal/kit"
)

// A rule says what happens to the packets on one directed link.
type rule struct {
	cut    bool
	closed bool          // packets to peerPort and gossipPort are lost; connections that the receiver opens still work
	loss   float64       // part of the packets that are lost
	delay  time.Duration // of each packet
	jitter time.Duration // a random time up to this is added to delay, so packets can be reordered
	rate   int           // bytes a second; 0 means no limit
}

const (
	peerPort   = 7950
	gossipPort = 7951
	mtu        = 1500
	longQueue  = time.Second // packets that would wait longer because of rule.rate are lost
)

// A network forwards the IP packets between the nodes, as its rules say.
type network struct {
	taps  []*os.File
	loops sync.WaitGroup

	mu    sync.Mutex
	rules [][]rule      // rules[from][to]
	free  [][]time.Time // free[from][to] is when the link will have sent all packets so far
}

func nodeIP(i int) net.IP { return net.IPv4(10, 77, 0, byte(i+1)) }

// newNetwork makes a TUN device in the namespace of each sandbox, and forwards packets between them.
func newNetwork(sandboxes []*kit.Thread) (*network, error) {
	n := &network{}
	for i, k := range sandboxes {
		err := k.Do(func() error {
			tap, err := openTun(nodeIP(i))
			n.taps = append(n.taps, tap)
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("network of node %d: %w", i+1, err)
		}
		n.rules = append(n.rules, make([]rule, len(sandboxes)))
		n.free = append(n.free, make([]time.Time, len(sandboxes)))
	}
	for i := range n.taps {
		n.loops.Go(func() { n.forward(i) })
	}
	return n, nil
}

func (n *network) close() {
	for _, tap := range n.taps {
		tap.Close()
	}
	n.loops.Wait()
}

// forward forwards the packets of one node until its device is closed.
func (n *network) forward(from int) {
	buf := make([]byte, 64<<10)
	var delayed delayLine
	for {
		size, err := n.taps[from].Read(buf)
		if errors.Is(err, os.ErrClosed) {
			return
		}
		packet := buf[:size]
		if err != nil || size < 20 || packet[0]>>4 != 4 {
			continue
		}
		to := int(packet[19]) - 1
		if to < 0 || to >= len(n.taps) || to == from || !nodeIP(to).Equal(net.IP(packet[16:20])) {
			continue
		}
		wait, lost := n.decide(from, to, packet)
		switch {
		case lost:
		case wait <= 0:
			n.taps[to].Write(packet) // an error means that the packet is lost, as on a real network
		default:
			delayed.add(wait, n.taps[to], packet)
		}
	}
}

// A delayLine delivers packets in the order in which they are due. Timers alone would mix up those that are due together.
type delayLine struct {
	mu      sync.Mutex
	packets []latePacket // the earliest first
}

type latePacket struct {
	due  time.Time
	to   *os.File
	data []byte
}

func (d *delayLine) add(wait time.Duration, to *os.File, packet []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := latePacket{time.Now().Add(wait), to, slices.Clone(packet)}
	d.packets = slices.Insert(d.packets, sort.Search(len(d.packets), func(i int) bool { return d.packets[i].due.After(p.due) }), p)
	time.AfterFunc(wait, func() {
		d.mu.Lock()
		first := d.packets[0]
		d.packets = d.packets[1:]
		first.to.Write(first.data)
		d.mu.Unlock()
	})
}

// decide returns how long a packet has to wait on a link, or that it is lost.
func (n *network) decide(from, to int, packet []byte) (wait time.Duration, lost bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	r := &n.rules[from][to]
	if r.cut || r.closed && toAgentPort(packet) || r.loss > 0 && rand.Float64() < r.loss {
		return 0, true
	}
	wait = r.delay
	if r.jitter > 0 {
		wait += rand.N(r.jitter)
	}
	if r.rate > 0 {
		now := time.Now()
		free := n.free[from][to]
		if free.Before(now) {
			free = now
		}
		if free.Sub(now) > longQueue {
			return 0, true
		}
		free = free.Add(time.Duration(len(packet)) * time.Second / time.Duration(r.rate))
		n.free[from][to] = free
		wait += free.Sub(now)
	}
	return wait, false
}

// toAgentPort reports whether an IPv4 packet goes to a port on which agents listen.
func toAgentPort(packet []byte) bool {
	header, protocol := int(packet[0]&0x0f)*4, packet[9]
	if protocol != syscall.IPPROTO_TCP && protocol != syscall.IPPROTO_UDP || len(packet) < header+4 {
		return false
	}
	port := binary.BigEndian.Uint16(packet[header+2:])
	return port == peerPort || port == gossipPort
}

// change edits the rules of the links that choose accepts.
func (n *network) change(choose func(from, to int) bool, edit func(*rule)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for from := range n.rules {
		for to := range n.rules[from] {
			if from != to && choose(from, to) {
				edit(&n.rules[from][to])
			}
		}
	}
}

// heal removes all rules.
func (n *network) heal() {
	n.change(func(int, int) bool { return true }, func(r *rule) { *r = rule{} })
}
