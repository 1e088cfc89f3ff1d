package main

import (
	"errors"
	"fmt"
	"os"

	"postraft/cmd/internal/kit"
)

// A patternWorkload is a cidr or pcre table with the keys that clients look up in it.
type patternWorkload struct {
	title   string
	typ     string
	rules   []byte
	queries []query
}

// A query is a key with its expected value, which is empty if no rule matches.
type query struct {
	key   string
	value string
}

// patterns compares the agent with the stock proxymap(8), which reads the same rules from a file.
func patterns(b *bench) {
	agents := b.startAgents(1)
	workloads := []patternWorkload{networkWorkload(), hostNameWorkload(), headerWorkload()}
	var stockTables []string
	for i, w := range workloads {
		file := b.path(patternTableName(i))
		kit.Must(b, os.WriteFile(file, w.rules, 0o644))
		agents[0].postraft("table", "import", patternTableName(i), file, "--type", w.typ)
		stockTables = append(stockTables, w.typ+":"+file)
	}
	stockSocket, stockErr := b.startPostfix(stockTables...)
	if stockErr != nil {
		fmt.Fprintf(b.out, "LEFT OUT: the stock proxymap, which needs root, postfix and postfix-pcre: %v\n", stockErr)
	}

	var failures []error
	for i, w := range workloads {
		servers := []server{w.server("postraft", agents[0].Socket("proxymap"), "raft:"+patternTableName(i))}
		if stockErr == nil {
			servers = append(servers, w.server("stock proxymap", stockSocket, stockTables[i]))
		}
		fmt.Fprintln(b.out, w.title)
		if err := b.compare([]int{1, 8}, servers); err != nil {
			b.row("failed")
			failures = append(failures, fmt.Errorf("%s: %w", w.title, err))
		}
	}
	kit.Must(b, errors.Join(failures...))
}

func patternTableName(workload int) string {
	return fmt.Sprintf("patterns%d", workload)
}

// server returns a server whose clients send the workload's queries. Each client makes one lookup before it is measured,
// because both programs compile a table when it is first used.
func (w patternWorkload) server(name, socket, table string) server {
	connect := func(int) (requester, error) {
		conn, err := dialProxymap(socket, table)
		if err != nil {
			return nil, err
		}
		c := patternClient{proxymapConn: conn, queries: w.queries}
		if err := c.request(0); err != nil {
			conn.Close()
			return nil, err
		}
		return c, nil
	}
	return server{name: name, connect: connect}
}

// A patternClient sends the queries of a workload and checks the replies.
type patternClient struct {
	*proxymapConn
	queries []query
}

func (c patternClient) request(entry int) error {
	q := c.queries[entry%len(c.queries)]
	return c.lookUp(q.key, q.value)
}
