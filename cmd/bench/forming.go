package main

import (
	"fmt"
	"os"
	"time"

	"postraft/cmd/internal/kit"
)

// forming starts sixty new agents in each round.
func forming(b *bench) {
	var took, used []time.Duration
	for range b.rounds {
		begin := time.Now()
		agents := b.launchAgents(60)
		b.awaitReady(agents)
		took = append(took, time.Since(begin))
		for _, a := range agents {
			a.Cmd.Process.Kill()
		}
		var cpu time.Duration
		for _, a := range agents {
			a.Exit()
			cpu += a.Cmd.ProcessState.UserTime() + a.Cmd.ProcessState.SystemTime()
			kit.Must(b, os.RemoveAll(a.Path("data")))
		}
		used = append(used, cpu)
	}
	b.row("all are ready after", "processor time of all")
	b.row(spread(took), spread(used))
}

// awaitReady waits until each agent is ready, and all have the same leader.
func (b *bench) awaitReady(agents []*agent) {
	leader, next := "", 0 // the agents before next were ready under this leader
	err := b.waitFor("all agents ready under one leader", func() error {
		time.Sleep(100 * time.Millisecond) // frequent requests would slow the agents down
		for ; next < len(agents); next++ {
			s, err := agents[next].api.Status(b.ctx)
			if err != nil {
				return err
			}
			if !s.Ready || s.Leader == "" {
				return fmt.Errorf("%s: leader %q %s", agents[next].Name, s.Leader, s.NotReady)
			}
			if s.Leader != leader {
				err = fmt.Errorf("%s follows %s, the agents before it %s", agents[next].Name, s.Leader, leader)
				leader, next = s.Leader, 0
				return err
			}
		}
		return nil
	})
	kit.Must(b, err)
}
