package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"postraft/cmd/internal/kit"
)

// What the tables hold: entry 7 is the line "user00000007@example.com mailbox00000007@host.example.net".
const (
	keyFormat   = "user%08d@example.com"
	valueFormat = "mailbox%08d@host.example.net"
)

// writeSource writes a table's source as postmap(1) reads it, in random order. shift is added to the numbers in the values.
func (b *bench) writeSource(path string, entries, shift int) {
	var text []byte
	for _, i := range rand.Perm(entries) {
		text = fmt.Appendf(text, keyFormat+" "+valueFormat+"\n", i, i+shift)
	}
	kit.Must(b, os.WriteFile(path, text, 0o644))
}

// A proxymapConn is a connection for one table of a proxymap or proxywrite service, as Postfix 3.6 to 3.10 have it.
type proxymapConn struct {
	client *kit.Proxymap
	table  string
}

func dialProxymap(socket, table string) (*proxymapConn, error) {
	c := &proxymapConn{client: kit.NewProxymap(socket), table: table}
	if err := c.client.Connect(time.Time{}); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// Close closes the connection.
func (c *proxymapConn) Close() error {
	c.client.Close()
	return nil
}

// lookUp expects a value for a key. An empty value means that the key is not found.
func (c *proxymapConn) lookUp(key, value string) error {
	status := kit.StatusOK
	if value == "" {
		status = kit.StatusNoKey
	}
	return c.ask([]string{"request", "lookup", "table", c.table, "flags", "16448", "key", key}, status, value)
}

// ask sends a request, and compares the values of the reply. Unlike kit.Proxymap.Ask, it makes no system call that could be saved.
func (c *proxymapConn) ask(attributes []string, want ...string) error {
	if err := c.client.Send(attributes, time.Time{}); err != nil {
		return err
	}
	reply, err := c.client.Receive(time.Time{})
	if err != nil {
		return err
	}
	if !slices.Equal(reply.Values(), want) {
		return fmt.Errorf("the reply is %q instead of %q", reply.Values(), want)
	}
	return nil
}

type lookupClient struct{ *proxymapConn }

func (c lookupClient) request(entry int) error {
	return c.lookUp(fmt.Sprintf(keyFormat, entry), fmt.Sprintf(valueFormat, entry))
}

// lookUpOnce looks one entry of the table virtual up on a new connection, as a Postfix daemon would.
func lookUpOnce(socket string, entry int) error {
	conn, err := dialProxymap(socket, "raft:virtual")
	if err != nil {
		return err
	}
	defer conn.Close()
	return lookupClient{conn}.request(entry)
}

// An updateClient gives entries random values.
type updateClient struct{ *proxymapConn }

func (c updateClient) request(entry int) error {
	key := fmt.Sprintf(keyFormat, entry)
	value := fmt.Sprintf(valueFormat, rand.IntN(100_000_000))
	return c.ask([]string{"request", "update", "table", c.table, "flags", "16448", "key", key, "value", value}, kit.StatusOK)
}
