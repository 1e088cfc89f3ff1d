package main

import (
	"errors"
	"fmt"
	"os"
)

// A patternWorkload is a cidr, regexp or pcre table with the keys that clients look up in it.
type patternWorkload struct {
	title   string
	typ     string
	rules   []byte
	queries []query
	clients []int
}

// A query is a key with its expected value, which is empty if no rule matches.
type query struct {
	key   string
	value string
}

// patterns compares the agent with the stock proxymap(8), which reads the same rules from a file.
func patterns(b *bench) error {
	agents, err := b.startAgents(1)
	if err != nil {
		return err
	}
	workloads := patternWorkloads()
	var stockTables []string
	for i, w := range workloads {
		file := b.path(patternTableName(i))
		if err := os.WriteFile(file, w.rules, 0o644); err != nil {
			return err
		}
		if err := agents[0].postraft("table", "import", patternTableName(i), file, "--type", w.typ); err != nil {
			return err
		}
		stockTables = append(stockTables, w.typ+":"+file)
	}
	stockSocket, stockErr := b.startPostfix(stockTables...)
	if stockErr != nil {
		fmt.Fprintf(b.out, "LEFT OUT: the stock proxymap, which needs root, postfix and postfix-pcre: %v\n", stockErr)
	}

	var failures []error
	for i, w := range workloads {
		servers := []server{w.server("postraft", agents[0].socket("proxymap"), "raft:"+patternTableName(i))}
		if stockErr == nil {
			servers = append(servers, w.server("stock proxymap", stockSocket, stockTables[i]))
		}
		fmt.Fprintln(b.out, w.title)
		if err := b.compare(w.clients, servers); err != nil {
			b.row("failed")
			failures = append(failures, fmt.Errorf("%s: %w", w.title, err))
		}
	}
	return errors.Join(failures...)
}

func patternTableName(workload int) string {
	return fmt.Sprintf("patterns%d", workload)
}

// server returns a server whose clients send the workload's queries. Each client makes one lookup before it is measured,
// because both programs compile a table when it is first used.
func (w patternWorkload) server(name, socket, table string) server {
	var exchanges []exchange
	for _, q := range w.queries {
		exchanges = append(exchanges, newExchange(table, q))
	}
	connect := func(int) (requester, error) {
		conn, err := dialProxymap(socket, table)
		if err != nil {
			return nil, err
		}
		c := patternClient{proxymapConn: conn, exchanges: exchanges}
		if err := c.request(0); err != nil {
			conn.Close()
			return nil, err
		}
		return c, nil
	}
	return server{name: name, connect: connect}
}

// An exchange is a query in the encoding of the proxymap protocol.
type exchange struct {
	request []byte
	reply   string
}

func newExchange(table string, q query) exchange {
	status := "0"
	if q.value == "" {
		status = "1"
	}
	return exchange{
		request: fmt.Appendf(nil, "request\x00lookup\x00table\x00%s\x00flags\x0016448\x00key\x00%s\x00\x00", table, q.key),
		reply:   "status\x00" + status + "\x00value\x00" + q.value + "\x00\x00",
	}
}

// A patternClient sends prepared requests and checks the replies.
type patternClient struct {
	*proxymapConn
	exchanges []exchange
}

func (c patternClient) request(entry int) error {
	e := c.exchanges[entry%len(c.exchanges)]
	if _, err := c.Write(e.request); err != nil {
		return err
	}
	return c.expect(e.reply)
}
