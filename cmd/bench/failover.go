package main

import (
	"time"

	"postraft/cmd/internal/kit"
)

// failover kills the leader four times in each round, while a client of another agent makes one update after the other.
func failover(b *bench) {
	agents := b.startAgents(3)
	agents[0].postraft("table", "create", "virtual")
	var pauses []time.Duration
	failed := 0
	for range 4 * b.rounds {
		leader, follower, err := b.leaderAndFollower(agents)
		kit.Must(b, err)
		pause, retries := b.killLeader(leader, follower)
		pauses = append(pauses, pause)
		failed += retries
		leader.Exit()
		leader.Start()
		b.awaitCluster(agents)
	}
	b.row("kills", "time without updates", "failed updates")
	b.row(len(pauses), spread(pauses), failed)
}

// killLeader returns the longest time between two updates that were answered, and how many failed.
func (b *bench) killLeader(leader, follower *agent) (pause time.Duration, failed int) {
	c, err := follower.updateClient()
	kit.Must(b, err)
	defer c.Close()
	last := time.Now()
	for i := range 200 {
		if i == 100 {
			kit.Must(b, leader.Cmd.Process.Kill())
		}
		err := b.waitFor("an update after the leader was killed", func() error {
			err := c.request(i)
			if err != nil {
				failed++
			}
			return err
		})
		kit.Must(b, err)
		now := time.Now()
		pause = max(pause, now.Sub(last))
		last = now
	}
	return pause, failed
}
