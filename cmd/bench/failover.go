package main

import (
	"time"
)

// failover kills the leader four times in each round, while a client of another agent makes one update after the other.
func failover(b *bench) error {
	agents, err := b.startAgents(3)
	if err != nil {
		return err
	}
	if err := agents[0].postraft("table", "create", "virtual"); err != nil {
		return err
	}
	var pauses []time.Duration
	failed := 0
	for range 4 * b.rounds {
		leader, follower, err := b.leaderAndFollower(agents)
		if err != nil {
			return err
		}
		pause, retries, err := b.killLeader(leader, follower)
		if err != nil {
			return err
		}
		pauses = append(pauses, pause)
		failed += retries
		leader.Exit()
		leader.Start()
		if err := b.awaitCluster(agents); err != nil {
			return err
		}
	}
	b.row("kills", "time without updates", "failed updates")
	b.row(len(pauses), spread(pauses), failed)
	return nil
}

// killLeader returns the longest time between two updates that were answered, and how many failed.
func (b *bench) killLeader(leader, follower *agent) (pause time.Duration, failed int, err error) {
	c, err := follower.updateClient()
	if err != nil {
		return 0, 0, err
	}
	defer c.Close()
	last := time.Now()
	for i := range 200 {
		if i == 100 {
			if err := leader.Cmd.Process.Kill(); err != nil {
				return 0, 0, err
			}
		}
		err := b.waitFor("an update after the leader was killed", func() error {
			err := c.request(i)
			if err != nil {
				failed++
			}
			return err
		})
		if err != nil {
			return 0, 0, err
		}
		now := time.Now()
		pause = max(pause, now.Sub(last))
		last = now
	}
	return pause, failed, nil
}
