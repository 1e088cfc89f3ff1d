package main

import (
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"postraft/cmd/internal/kit"
)

// sharedCaches compares two Postfix instances. One has the caches of postscreen(8) and verify(8) in local btree: files. The other has them
// in raft tables, at a follower whose leader is moved further and further away. All files are on the same disk.
func sharedCaches(b *bench) {
	if os.Geteuid() != 0 || !hasTableType("btree") {
		fmt.Fprintln(b.out, "LEFT OUT: this scenario needs root, and a Postfix with btree: tables")
		return
	}
	var line delayLine
	agents := b.startDistantAgents(3, &line)
	leader, follower, err := b.leaderAndFollower(agents)
	kit.Must(b, err)
	follower.postraft("table", "create", "virtual")

	dir := b.path("btree")
	kit.Must(b, os.Mkdir(dir, 0o700))
	kit.LookupAccount(b, "postfix").Own(b, dir)
	local := b.startGateway("btree:"+dir+"/", "proxymap")
	shared := b.startGateway("proxy:raft:", "postraft_proxymap -n proxywrite --run-dir "+follower.Path("run"))

	for _, roundTrip := range []time.Duration{0, 40 * time.Millisecond, 150 * time.Millisecond} {
		line.setRoundTrip(roundTrip)
		fmt.Fprintf(b.out, "The leader is %v away, and a committed write takes %v.\n", roundTrip, round3(b.commitTime(follower)))
		b.row("", "shared cache", "btree:", "ratio")
		b.compareGateways("postscreen, new clients", (*gateway).admitNewClients, shared, local)
		b.compareGateways("verify, new addresses", (*gateway).verifyNewAddresses, shared, local)
		b.compareGateways("verify, 9 in 10 unknown", (*gateway).verifyMostlyUnknown, shared, local)
		b.awaitEntries(leader, "postscreen", shared.clients)
		b.awaitEntries(leader, "verify", int(shared.accepted.Load()))
	}

	fmt.Fprintln(b.out, "Updates of one cache client, at the same distance:")
	kit.Must(b, b.compare([]int{1}, []server{
		{name: "postraft", connect: shared.connectCacheClient},
		{name: "stock proxywrite, btree:", connect: local.connectCacheClient},
	}))
}

// startDistantAgents starts a cluster whose Raft traffic passes through a delay line. Each agent listens on 127.0.0.1, but advertises
// another loopback address, at which the line listens on the same port. Gossip is not delayed.
func (b *bench) startDistantAgents(count int, line *delayLine) []*agent {
	const advertised = "127.0.0.2"
	withAdvertisedHost := func(address string) string {
		_, port, err := net.SplitHostPort(address)
		kit.Must(b, err)
		return net.JoinHostPort(advertised, port)
	}
	agents := b.newAgents(count)
	for _, a := range agents {
		bind := a.Args[slices.Index(a.Args, "--bind")+1]
		line.forward(b, withAdvertisedHost(bind), bind)
		a.Gossip = withAdvertisedHost(a.Gossip)
		a.Args = append(a.Args, "--advertise", advertised, "--gossip", a.Gossip, "--heartbeat-timeout", "2s")
	}
	b.formCluster(agents)
	return agents
}

// commitTime returns how long an ordinary client waits for an update. It shows that the delay line is in effect.
func (b *bench) commitTime(a *agent) time.Duration {
	client, err := a.updateClient()
	kit.Must(b, err)
	defer client.Close()
	var times []time.Duration
	for entry := range 3 {
		began := time.Now()
		kit.Must(b, client.request(entry))
		times = append(times, time.Since(began))
	}
	return median(times)
}

// compareGateways runs a workload on both gateways in turn, and prints their rates.
func (b *bench) compareGateways(name string, workload func(g *gateway, count int) error, shared, local *gateway) {
	count := max(b.messages/3, 1)
	rates := map[*gateway][]float64{}
	for range b.rounds {
		for _, g := range []*gateway{shared, local} {
			began := time.Now()
			kit.Must(b, workload(g, count))
			rates[g] = append(rates[g], float64(count)/time.Since(began).Seconds())
		}
	}
	sharedRate := fmt.Sprintf("%.0f/s", median(rates[shared]))
	localRate := fmt.Sprintf("%.0f/s", median(rates[local]))
	b.row(name, sharedRate, localRate, ratio(rates[shared], rates[local]))
}

// awaitEntries waits until an agent has all results of a workload, so that no rate comes from writes that were dropped.
func (b *bench) awaitEntries(a *agent, table string, want int) {
	err := b.waitFor("all entries of "+table, func() error {
		status, err := a.api.Status(b.ctx)
		if err != nil {
			return err
		}
		for _, info := range status.Tables {
			if info.Name == table && info.Entries == want {
				return nil
			}
		}
		return fmt.Errorf("want %d entries, but %s has the tables %+v", want, a.Name, status.Tables)
	})
	kit.Must(b, err)
}
