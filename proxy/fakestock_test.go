package proxy_test

import (
	"bytes"
	"context"
	"io"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"postraft/proxy"
)

// This file has a fake of the stock service, Postfix's own proxymap(8), to which the server forwards lookups in SQL tables.

const (
	// warmUpKey is always found, with itself as the value. It never reaches the replyFunc of a test.
	warmUpKey = "warm"

	// warmUpLookups is the number of lookups in a warm-up. The first opens the table and a connection to the stock service, and the
	// others let the event loop take over the client and that connection.
	warmUpLookups = 3
)

// A replyFunc plays the stock proxymap(8) for one lookup.
type replyFunc func(conn net.Conn, key string)

// hang plays a process that waits for its database: it sends no reply, and ends when the server gives up the connection.
func hang(conn net.Conn) {
	io.Copy(io.Discard, conn)
}

// echo replies with the key as the value.
func echo(conn net.Conn, key string) {
	writeReply(conn, found(key))
}

// found returns the reply for a key that has this value.
func found(value string) string {
	return "status|0|value|" + value + "||"
}

// writeReply sends a reply, in which bars stand for the protocol's NUL bytes.
func writeReply(conn net.Conn, reply string) {
	io.WriteString(conn, strings.ReplaceAll(reply, "|", "\x00"))
}

// lookupIn returns the request for a key in mysql:TABLE.
func lookupIn(table, key string) string {
	return "request|lookup|table|mysql:" + table + "|flags|0|key|" + key + "||"
}

// serveWithStock starts a server whose stock service has a real socket, which the event loop needs.
func serveWithStock(t *testing.T, config proxy.Config, reply replyFunc) *harness {
	return serveWithStockAs(t, config, reply, func(svc *proxy.Service) {
		svc.Approve(proxy.ParseApproval("proxy:mysql:aliases proxy:mysql:boxes proxy:mysql:elsewhere"))
	})
}

// serveWithStockAs is serveWithStock with a function that configures the service.
func serveWithStockAs(t *testing.T, config proxy.Config, reply replyFunc, configure func(*proxy.Service)) *harness {
	stock := listenAsStock(t, func(conn net.Conn) { answerLookups(conn, reply) })
	return serve(t, config, func(svc *proxy.Service) {
		configure(svc)
		svc.Passthrough = stock
	})
}

// listenAsStock calls process for each connection to a new socket, and returns a client of that socket.
func listenAsStock(t testing.TB, process func(net.Conn)) *proxy.Stock {
	path := filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			serving.Go(func() { process(conn) })
		}
	})
	stock := &proxy.Stock{Dial: func(context.Context) (net.Conn, error) { return net.Dial("unix", path) }}
	t.Cleanup(func() {
		listener.Close()
		stock.Close()
		serving.Wait() // This hangs if the server has leaked a connection.
	})
	return stock
}

// answerLookups plays one stock process until its connection ends.
func answerLookups(conn net.Conn, reply replyFunc) {
	defer conn.Close()
	request := make([]byte, 4096)
	for {
		n, err := conn.Read(request)
		if err != nil {
			return
		}
		_, rest, _ := bytes.Cut(request[:n], []byte("\x00key\x00"))
		key := string(bytes.TrimRight(rest, "\x00"))
		if key == warmUpKey {
			echo(conn, key)
		} else {
			reply(conn, key)
		}
	}
}

// warmUp makes the lookups after which the event loop forwards the next ones in a table. The loop forwards only in a table that
// the client has used before, and only on an idle connection to the stock service. Without these lookups, a test would not reach it.
func (c *client) warmUp(table string) {
	c.t.Helper()
	for range warmUpLookups {
		c.send(lookupIn(table, warmUpKey))
		c.want(found(warmUpKey))
	}
}
