package caches_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"

	"postraft/cluster/peer"
)

var errDisconnected = errors.New("the test has disconnected this node")

// A faultyNetwork is the network of one node, whose TCP connections a test can break in either direction. A node that can send but not
// receive gets its writes committed without learning of it.
type faultyNetwork struct {
	peer.Network
	cannotSend    atomic.Bool
	cannotReceive atomic.Bool
}

func (n *faultyNetwork) disconnect() {
	n.cannotSend.Store(true)
	n.cannotReceive.Store(true)
}

func (n *faultyNetwork) reconnect() {
	n.cannotSend.Store(false)
	n.cannotReceive.Store(false)
}

func (n *faultyNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	if n.cannotSend.Load() || n.cannotReceive.Load() {
		return nil, errDisconnected
	}
	conn, err := n.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return faultyConn{Conn: conn, network: n}, nil
}

func (n *faultyNetwork) Listen(address string) (net.Listener, error) {
	listener, err := n.Network.Listen(address)
	if err != nil {
		return nil, err
	}
	return faultyListener{Listener: listener, network: n}, nil
}

type faultyListener struct {
	net.Listener
	network *faultyNetwork
}

func (l faultyListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return faultyConn{Conn: conn, network: l.network}, nil
}

type faultyConn struct {
	net.Conn
	network *faultyNetwork
}

func (c faultyConn) Read(data []byte) (int, error) {
	size, err := c.Conn.Read(data)
	if c.network.cannotReceive.Load() {
		c.Close()
		return 0, errDisconnected
	}
	return size, err
}

func (c faultyConn) Write(data []byte) (int, error) {
	if c.network.cannotSend.Load() {
		c.Close()
		return 0, errDisconnected
	}
	return c.Conn.Write(data)
}
