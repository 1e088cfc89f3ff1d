package clitest

import (
	"errors"
	"io"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// A Proxymap is one connection of a kit.Proxymap. It ends the test at an error, and returns replies in the form "status=0 value=x".
type Proxymap struct {
	t      *testing.T
	client *kit.Proxymap
}

// DialProxymap connects, and reads the server's announcement.
func DialProxymap(t *testing.T, path string) *Proxymap {
	t.Helper()
	client := kit.NewProxymap(path)
	t.Cleanup(client.Close)
	kit.Must(t, client.Connect(time.Now().Add(testkit.Patience)))
	return &Proxymap{t: t, client: client}
}

// Send sends a request, given as names and values in turn.
func (p *Proxymap) Send(attributes ...string) {
	p.t.Helper()
	kit.Must(p.t, p.client.Send(attributes, time.Now().Add(testkit.Patience)))
}

// Read returns the next reply, or "" if the server has closed the connection.
func (p *Proxymap) Read() string {
	p.t.Helper()
	reply, err := p.client.Receive(time.Now().Add(testkit.Patience))
	if err != nil && !errors.Is(err, io.EOF) {
		p.t.Fatal(err)
	}
	return reply.String()
}

// Ask sends a request, and returns the reply.
func (p *Proxymap) Ask(attributes ...string) string {
	p.t.Helper()
	p.Send(attributes...)
	return p.Read()
}

// Lookup returns the reply to a lookup.
func (p *Proxymap) Lookup(table, key string) string {
	p.t.Helper()
	return p.Ask("request", "lookup", "table", table, "flags", "16448", "key", key)
}
