package clitest

import (
	"bufio"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"postraft/dict/testkit"
)

// A Proxymap is a Postfix process as the agent sees it, in the dialect of Postfix 3.6 to 3.10.
type Proxymap struct {
	t    *testing.T
	conn net.Conn
	r    *bufio.Reader
}

// DialProxymap connects, and reads the server's announcement.
func DialProxymap(t *testing.T, path string) *Proxymap {
	t.Helper()
	conn, err := net.Dial("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	p := &Proxymap{t, conn, bufio.NewReader(conn)}
	if got := p.Read(); got != "protocol=proxymap_protocol" {
		t.Fatalf("announcement %q", got)
	}
	return p
}

// Read returns the next attribute list as words.
func (p *Proxymap) Read() string {
	p.t.Helper()
	p.conn.SetReadDeadline(time.Now().Add(testkit.Patience))
	var words []string
	for {
		name, err := p.r.ReadString(0)
		if err != nil && err != io.EOF {
			p.t.Fatal(err)
		}
		if name == "\x00" || err == io.EOF {
			return strings.Join(words, " ")
		}
		value, err := p.r.ReadString(0)
		if err != nil {
			p.t.Fatal(err)
		}
		words = append(words, strings.TrimSuffix(name, "\x00")+"="+strings.TrimSuffix(value, "\x00"))
	}
}

// Ask sends a request, given as names and values in turn, and returns the reply.
func (p *Proxymap) Ask(attrs ...string) string {
	p.t.Helper()
	p.Send(attrs...)
	return p.Read()
}

func (p *Proxymap) Send(attrs ...string) {
	p.t.Helper()
	if _, err := io.WriteString(p.conn, strings.Join(attrs, "\x00")+"\x00\x00"); err != nil {
		p.t.Fatal(err)
	}
}

func (p *Proxymap) Lookup(table, key string) string {
	p.t.Helper()
	return p.Ask("request", "lookup", "table", table, "flags", "16448", "key", key)
}
