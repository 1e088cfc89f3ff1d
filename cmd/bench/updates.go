package main

import "fmt"

// updates compares three agents with three etcd servers. A third of the clients is connected to each server.
func updates(b *bench) error {
	agents, err := b.startAgents(3)
	if err != nil {
		return err
	}
	if err := agents[0].postraft("table", "create", "virtual"); err != nil {
		return err
	}
	servers := []server{{"postraft", func(number int) (requester, error) { return agents[number%3].updateClient() }}}
	if addresses, err := b.startEtcd(); err != nil {
		fmt.Fprintf(b.out, "LEFT OUT: etcd: %v\n", err)
	} else {
		servers = append(servers, server{"etcd", func(number int) (requester, error) { return dialEtcd(addresses[number%3]) }})
	}
	return b.compare([]int{1, 16, 64, 256}, servers)
}
