package main

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"strings"

	"postraft/cmd/internal/kit"
)

// lookups compares the agent, which answers from memory, with the stock proxymap(8) and the minimal server. master(8) passes the agent
// the socket of its proxymap service, so the way of a lookup is the same as at the agent's own socket, which is measured here.
func lookups(b *bench) {
	agents := b.startAgents(1)
	agents[0].fillVirtual(entries, 0)
	source := b.path("virtual")
	servers := []server{lookupServer("postraft", agents[0].Socket("proxymap"), "raft:virtual")}
	if socket, err := b.startPostfix("lmdb:" + source); err != nil {
		fmt.Fprintf(b.out, "LEFT OUT: the stock proxymap, which needs root, postfix and postfix-lmdb: %v\n", err)
	} else {
		servers = append(servers, lookupServer("stock proxymap", socket, "lmdb:"+source))
	}
	if runtime.GOOS == "linux" {
		b.startMinimalServer(b.path("minimal"), source)
		servers = append(servers, lookupServer("minimal server", b.path("minimal"), minimalType+source))
	}
	kit.Must(b, b.compare([]int{1, 8, 64}, servers))
}

func lookupServer(name, socket, table string) server {
	connect := func(int) (requester, error) {
		conn, err := dialProxymap(socket, table)
		return lookupClient{conn}, err
	}
	return server{name: name, connect: connect}
}

// startPostfix makes the databases of the lmdb tables and starts a private Postfix instance with nothing but the stock proxymap(8).
func (b *bench) startPostfix(tables ...string) (socket string, err error) {
	if os.Geteuid() != 0 || !hasTableType("lmdb") {
		return "", errors.New("one of them is missing")
	}
	postfix := b.newPostfix()
	postfix.Write("main.cf", postfix.BaseSettings()+"proxy_read_maps = proxy:"+strings.Join(tables, " proxy:")+"\n")
	postfix.Write("master.cf", "proxymap unix - - n - - proxymap\npostlog unix-dgram n - n - 1 postlogd\n")
	for _, table := range tables {
		if !strings.HasPrefix(table, "lmdb:") {
			continue
		}
		if err := b.command("postmap", "-c", postfix.Config(), table); err != nil {
			return "", err
		}
	}
	return postfix.Path("q/private/proxymap"), postfix.TryStart()
}
