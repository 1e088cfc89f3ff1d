package cluster_test

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/cluster/peer"
)

// A network carries the TCP connections between the nodes of a cluster. They can be cut and slowed down. Gossip continues.
type network struct {
	mu      sync.Mutex
	side    map[string]int  // of the nodes, by their address; all on one side at first
	blocked map[string]bool // addresses that a firewall blocks
	live    map[*linkConn]struct{}
	rate    int64         // bytes a second on each slow connection; 0 is without limit
	slow    []string      // addresses to which connections are slow; nil means all
	delay   time.Duration // of all that is sent on connections that are opened from now on
}

type linkConn struct {
	net.Conn
	links    *network
	from, to string
	free     time.Time // when what was written before has been sent, on a slow link
}

// A lateData is what a connection sends later.
type lateData struct {
	due  time.Time
	data []byte
}

var errLinkCut = errors.New("link is cut")

// Join lets the node that is made from cfg reach the others by these links.
func (l *network) Join(cfg *cluster.Config) {
	from := cfg.Bind
	next := networkOf(cfg)
	cfg.Dial = func(ctx context.Context, _, to string) (net.Conn, error) {
		l.mu.Lock()
		blocked := l.blocked[to]
		l.mu.Unlock()
		if blocked {
			select {
			case <-ctx.Done():
			case <-time.After(2 * time.Second): // as the node's own dialer waits
			}
			return nil, context.DeadlineExceeded
		}
		c, err := next.Dial(ctx, to)
		if err != nil {
			return nil, err
		}
		link := &linkConn{Conn: c, links: l, from: from, to: to}
		l.mu.Lock()
		delay := l.delay
		l.mu.Unlock()
		if delay > 0 {
			return delayed(ctx, c, delay)
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.side[from] != l.side[to] {
			c.Close()
			return nil, errLinkCut
		}
		if l.live == nil {
			l.live = map[*linkConn]struct{}{}
		}
		l.live[link] = struct{}{}
		return link, nil
	}
}

// JoinWithUDP is Join, except that Part also drops the UDP packets of the nodes that it cuts off. They then cannot learn from
// gossip that they are behind.
func (l *network) JoinWithUDP(cfg *cluster.Config) {
	l.Join(cfg)
	cfg.Network = udpLinks{Network: networkOf(cfg), links: l, from: cfg.Bind}
}

// networkOf returns the real or simulated network of a node.
func networkOf(cfg *cluster.Config) peer.Network {
	if cfg.Network == nil {
		return peer.SystemNetwork{}
	}
	return cfg.Network
}

// udpLinks is a network with UDP ports of the type udpLink.
type udpLinks struct {
	peer.Network
	links *network
	from  string
}

func (u udpLinks) ListenPacket(address string) (net.PacketConn, error) {
	conn, err := u.Network.ListenPacket(address)
	if err != nil {
		return nil, err
	}
	return udpLink{PacketConn: conn, links: u.links, from: u.from}, nil
}

// A udpLink is a UDP port that sends nothing while its node is cut off.
type udpLink struct {
	net.PacketConn
	links *network
	from  string
}

func (u udpLink) WriteTo(b []byte, to net.Addr) (int, error) {
	u.links.mu.Lock()
	cutOff := u.links.side[u.from] != 0
	u.links.mu.Unlock()
	if cutOff {
		return len(b), nil
	}
	return u.PacketConn.WriteTo(b, to)
}

// Delay makes all that is sent take this much longer, on connections that are opened from now on. They cannot be cut.
func (l *network) Delay(d time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.delay = d
}

// delayed delays a new connection in both directions.
func delayed(ctx context.Context, c net.Conn, delay time.Duration) (net.Conn, error) {
	near, far := net.Pipe()
	pass := func(to, from net.Conn) {
		late := make(chan lateData, 1000)
		go func() { // ends with the connection
			defer to.Close()
			for d := range late {
				time.Sleep(time.Until(d.due))
				if _, err := to.Write(d.data); err != nil {
					from.Close()
				}
			}
		}()
		defer close(late)
		for {
			b := make([]byte, 32<<10)
			n, err := from.Read(b)
			if n > 0 {
				late <- lateData{time.Now().Add(delay), b[:n]}
			}
			if err != nil {
				return
			}
		}
	}
	go pass(c, far)
	go pass(far, c)
	select {
	case <-time.After(2 * delay): // as TCP's handshake
		return near, nil
	case <-ctx.Done():
		near.Close()
		return nil, ctx.Err()
	}
}

// Part cuts all links between these nodes and the others.
func (l *network) Part(nodes ...*clustertest.Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.side = map[string]int{}
	for _, n := range nodes {
		l.side[n.Config.Bind] = 1
	}
	for c := range l.live {
		if l.side[c.from] != l.side[c.to] {
			c.Conn.Close()
		}
	}
}

// Block drops what is sent to the ports of these nodes, as a firewall does. They still reach the others.
func (l *network) Block(addresses ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.blocked = map[string]bool{}
	for _, a := range addresses {
		l.blocked[a] = true
	}
	for c := range l.live {
		if l.blocked[c.to] {
			c.Conn.Close()
		}
	}
}

// Heal repairs all links.
func (l *network) Heal() {
	l.Part()
	l.Block()
}

// Slow makes each connection to these addresses, or to all, take so many bytes a second; 0 is without limit.
func (l *network) Slow(rate int64, addresses ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rate, l.slow = rate, addresses
}

// Write implements net.Conn.
func (c *linkConn) Write(b []byte) (int, error) {
	c.links.mu.Lock()
	rate, slow := c.links.rate, c.links.slow == nil || slices.Contains(c.links.slow, c.to)
	c.links.mu.Unlock()
	if rate > 0 && slow {
		if busy := time.Now().Add(-time.Second); c.free.Before(busy) { // who sleeps too long may make up for it
			c.free = busy
		}
		c.free = c.free.Add(time.Duration(len(b)) * time.Second / time.Duration(rate))
		time.Sleep(time.Until(c.free))
	}
	return c.Conn.Write(b)
}

// Close implements net.Conn.
func (c *linkConn) Close() error {
	c.links.mu.Lock()
	delete(c.links.live, c)
	c.links.mu.Unlock()
	return c.Conn.Close()
}
