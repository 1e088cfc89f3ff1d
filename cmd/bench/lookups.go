package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// lookups compares the agent, which answers from memory, with the stock proxymap(8). master(8) passes the agent the socket of
// its proxymap service, so the way of a lookup is the same as at the agent's own socket, which is measured here.
func lookups(b *bench) error {
	agents, err := b.startAgents(1)
	if err != nil {
		return err
	}
	source := b.path("virtual")
	if err := writeSource(source, entries, 0); err != nil {
		return err
	}
	if err := agents[0].importAll(source); err != nil {
		return err
	}
	servers := []server{{"postraft", func(int) (requester, error) { return agents[0].lookupClient() }}}
	if socket, err := b.startPostfix("lmdb:" + source); err != nil {
		fmt.Fprintf(b.out, "LEFT OUT: the stock proxymap, which needs root, postfix and postfix-lmdb: %v\n", err)
	} else {
		servers = append(servers, server{"stock proxymap", func(int) (requester, error) {
			conn, err := dialProxymap(socket, "lmdb:"+source)
			return lookupClient{conn}, err
		}})
	}
	return b.compare([]int{1, 8, 64}, servers)
}

// startPostfix makes the databases of the lmdb tables and starts a private Postfix instance with nothing but the stock proxymap(8).
func (b *bench) startPostfix(tables ...string) (socket string, err error) {
	config := b.path("postfix")
	for _, dir := range []string{config, b.path("queue"), b.path("state")} {
		if err := os.Mkdir(dir, 0o755); err != nil {
			return "", err
		}
	}
	if err := b.command("chown", "postfix", b.path("state")); err != nil {
		return "", err
	}
	mainCF := fmt.Sprintf("compatibility_level = 3.6\nqueue_directory = %s\ndata_directory = %s\nproxy_read_maps = proxy:%s\n",
		b.path("queue"), b.path("state"), strings.Join(tables, " proxy:"))
	if err := os.WriteFile(filepath.Join(config, "main.cf"), []byte(mainCF), 0o644); err != nil {
		return "", err
	}
	if err := os.WriteFile(filepath.Join(config, "master.cf"), []byte("proxymap unix - - n - - proxymap\n"), 0o644); err != nil {
		return "", err
	}
	for _, table := range tables {
		if !strings.HasPrefix(table, "lmdb:") {
			continue
		}
		if err := b.command("postmap", "-c", config, table); err != nil {
			return "", err
		}
	}
	if err := b.command("postfix", "-c", config, "start"); err != nil {
		return "", err
	}
	b.atEnd = append(b.atEnd, func() { exec.Command("postfix", "-c", config, "stop").Run() })
	return b.path("queue/private/proxymap"), nil
}
