package main

import (
	"fmt"

	"postraft/cmd/internal/kit"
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
