package main

import (
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/proxy/master"
)

// roundTrip is what a farLink adds to the time of each statement.
const roundTrip = time.Millisecond

// A farLink passes connections on to a MariaDB server, as a network between two data centres would.
type farLink struct {
	socket string
	server string // the server's own socket

	// postfixQueries counts the statements of Postfix. It leaves out those of the agent, which runs as root here.
	postfixQueries atomic.Int64
}

// startFarLink starts a link that lasts until the scenario ends.
func (b *bench) startFarLink(name, server string) *farLink {
	link := &farLink{socket: b.path(name + ".sock"), server: server}
	listener, err := net.Listen("unix", link.socket)
	kit.Must(b, err)
	kit.ServeConns(b, listener, link.pass)
	kit.Must(b, os.Chmod(link.socket, 0o666))
	return link
}

// pass serves one connection. Its errors reach the client as a closed connection.
func (l *farLink) pass(client net.Conn) {
	uid, _, err := master.Peer(client)
	if err != nil {
		return
	}
	server, err := net.Dial("unix", l.server)
	if err != nil {
		return
	}
	var replying sync.WaitGroup
	defer replying.Wait()
	defer server.Close()
	replying.Go(func() {
		io.Copy(client, server)
		client.Close()
	})

	// A client waits for each reply, so one read is one packet. The packet of a statement has the sequence number 0 and the command 3.
	packet := make([]byte, 64<<10)
	for {
		size, err := client.Read(packet)
		if err != nil {
			return
		}
		if isStatement := size > 4 && packet[3] == 0 && packet[4] == 3; isStatement && uid != 0 {
			l.postfixQueries.Add(1)
		}
		time.Sleep(roundTrip)
		if _, err := server.Write(packet[:size]); err != nil {
			return
		}
	}
}
