package main

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"net"
	"os/exec"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// updates compares three agents with three etcd servers. A third of the clients is connected to each server.
func updates(b *bench) {
	agents := b.startAgents(3)
	agents[0].postraft("table", "create", "virtual")
	servers := []server{{"postraft", func(number int) (requester, error) { return agents[number%3].updateClient() }}}
	if addresses, err := b.startEtcd(); err != nil {
		fmt.Fprintf(b.out, "LEFT OUT: etcd: %v\n", err)
	} else {
		servers = append(servers, server{"etcd", func(number int) (requester, error) { return dialEtcd(addresses[number%3]) }})
	}
	kit.Must(b, b.compare([]int{1, 16, 64, 256}, servers))
}

// startEtcd starts three servers with etcd's own settings, and returns their addresses for clients.
func (b *bench) startEtcd() (addresses []string, err error) {
	if _, err := exec.LookPath("etcd"); err != nil {
		return nil, err
	}
	var clients, peers []string
	for range 3 {
		clients = append(clients, testkit.FreePort(b))
		peers = append(peers, testkit.FreePort(b))
	}
	cluster := fmt.Sprintf("e0=http://%s,e1=http://%s,e2=http://%s", peers[0], peers[1], peers[2])
	for i := range 3 {
		name := fmt.Sprintf("e%d", i)
		b.start("etcd", "--name", name, "--data-dir", b.path(name), "--initial-cluster", cluster,
			"--listen-client-urls", "http://"+clients[i], "--advertise-client-urls", "http://"+clients[i],
			"--listen-peer-urls", "http://"+peers[i], "--initial-advertise-peer-urls", "http://"+peers[i])
	}
	for _, address := range clients {
		err := b.waitFor("an update at etcd", func() error {
			c, err := dialEtcd(address)
			if err != nil {
				return err
			}
			defer c.Close()
			return c.request(0)
		})
		if err != nil {
			return nil, err
		}
	}
	return clients, nil
}

// An etcdClient gives entries random values through gRPC. It writes the frames of HTTP/2 itself, because net/http would take
// up to a sixth of etcd's rate: clients and servers share the processors.
type etcdClient struct {
	net.Conn
	*http2.Framer
	out     *bufio.Writer // of Framer
	headers []byte        // of each request
	stream  uint32        // number of the last request
}

func dialEtcd(address string) (requester, error) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	var headers bytes.Buffer
	encoder := hpack.NewEncoder(&headers)
	for _, h := range [][2]string{
		{":method", "POST"}, {":scheme", "http"}, {":path", "/etcdserverpb.KV/Put"}, {":authority", address},
		{"content-type", "application/grpc"}, {"te", "trailers"},
	} {
		// A sensitive field is always sent in full, so the same bytes are right for each request.
		encoder.WriteField(hpack.HeaderField{Name: h[0], Value: h[1], Sensitive: true})
	}
	out := bufio.NewWriter(conn)
	c := &etcdClient{conn, http2.NewFramer(out, bufio.NewReader(conn)), out, headers.Bytes(), 1}
	c.ReadMetaHeaders = hpack.NewDecoder(4096, nil)
	out.WriteString(http2.ClientPreface)
	c.WriteSettings()
	c.WriteWindowUpdate(0, 1<<30) // enough for all replies on this connection
	return c, nil
}

func (c *etcdClient) request(entry int) error {
	// A PutRequest in protobuf: field 1 is the key, field 2 the value, both shorter than 128 bytes.
	key, value := fmt.Sprintf(keyFormat, entry), fmt.Sprintf(valueFormat, rand.IntN(100_000_000))
	put := fmt.Sprintf("\x0a%c%s\x12%c%s", len(key), key, len(value), value)
	// gRPC puts a zero byte and the length before a message.
	message := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(put))), put...)
	c.stream += 2
	c.WriteHeaders(http2.HeadersFrameParam{StreamID: c.stream, BlockFragment: c.headers, EndHeaders: true})
	c.WriteData(c.stream, true, message)
	for {
		if err := c.out.Flush(); err != nil { // of all that was written since the last one
			return err
		}
		frame, err := c.ReadFrame()
		if err != nil {
			return err
		}
		switch f := frame.(type) {
		case *http2.SettingsFrame:
			if !f.IsAck() {
				c.WriteSettingsAck()
			}
		case *http2.PingFrame:
			if !f.IsAck() {
				c.WritePing(true, f.Data)
			}
		case *http2.RSTStreamFrame, *http2.GoAwayFrame:
			return fmt.Errorf("etcd ends the request: %v", f)
		case *http2.MetaHeadersFrame:
			if !f.StreamEnded() {
				continue
			}
			for _, h := range f.Fields {
				if h.Name == "grpc-status" && h.Value == "0" {
					return nil
				}
			}
			return fmt.Errorf("etcd refuses an update: %v", f.Fields)
		}
	}
}
