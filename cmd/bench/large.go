package main

// The scenario large shows what the fallback copies of a large site cost: the reader's memory, the statements for the first fill, and
// those after an election and after a restart. Three agents define the copies.

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"postraft/cmd/internal/kit"
)

const (
	// largeFactor is how many times more mailboxes than the option --mailboxes the site has.
	largeFactor = 10

	// watchFactor is how many times longer than the option --time the statements are counted after an event.
	watchFactor = 20

	// fillTimeout ends the wait for copies that are never filled.
	fillTimeout = time.Hour
)

// largeSite fills the copies of a large panel, and then disturbs the cluster.
func largeSite(b *bench) {
	if !b.canRunPanel() {
		return
	}
	panel := b.startPanel("large", largeFactor*b.mailboxes)
	agents := b.startAgents(3)

	b.row("mailboxes", largeFactor*b.mailboxes)
	start := time.Now()
	b.row("statements, first fill", panel.countQueriesDuring(b, func() { b.fillCopies(panel, agents) }))
	b.row("time for the first fill", time.Since(start).Round(time.Second))

	b.row("statements, idle", b.countQueriesAfter(panel, agents, func([]*agent) {}))
	b.row("reader's memory, idle", fmt.Sprintf("%.0f MB", largestMemory(agents, "VmRSS:")))
	peakMB := largestMemory(agents, "VmHWM:") // A restart resets it.

	b.row("statements, election", b.countQueriesAfter(panel, agents, b.replaceLeader))
	b.row("statements, restart", b.countQueriesAfter(panel, agents, b.restartReader))
	b.row("reader's memory, peak", fmt.Sprintf("%.0f MB", max(peakMB, largestMemory(agents, "VmHWM:"))))
	fmt.Fprintf(b.out, "After the fill, statements count until %v after all copies are current again.\n", watchFactor*b.time)
}

// fillCopies defines the fallback copies of a panel on all agents, and waits until they are filled.
func (b *bench) fillCopies(panel *panelDatabase, agents []*agent) {
	panel.writeFiles(b)
	var sources []string
	for _, name := range slices.Sorted(maps.Keys(panelQueries())) {
		sources = append(sources, name+"=fallback:"+panel.table(name))
	}
	for _, a := range agents {
		kit.Must(b, os.WriteFile(a.Path("postraft.cf"), []byte("source = "+strings.Join(sources, ", ")+"\n"), 0o644))
		kit.Must(b, a.Cmd.Process.Signal(syscall.SIGHUP))
	}
	b.awaitCopies(agents)
}

// awaitCopies waits until each agent has complete and current copies of all tables of a panel.
func (b *bench) awaitCopies(agents []*agent) {
	err := b.poll("complete fallback copies", 250*time.Millisecond, fillTimeout, func() error {
		for _, a := range agents {
			status, err := a.api.Status(b.ctx)
			if err != nil {
				return err
			}
			if len(status.Fallbacks) < len(panelQueries()) || len(status.StaleTables) > 0 {
				return fmt.Errorf("%s has %d copies, and the stale tables %+v", a.Name, len(status.Fallbacks), status.StaleTables)
			}
			for _, state := range status.Fallbacks {
				if !state.Ready || state.Incomplete != "" {
					return fmt.Errorf("%s has the copy %+v", a.Name, state)
				}
			}
		}
		return nil
	})
	kit.Must(b, err)
}

// countQueriesAfter returns how many statements the server receives from an event until some time after the cluster has recovered.
func (b *bench) countQueriesAfter(panel *panelDatabase, agents []*agent, event func([]*agent)) int {
	return panel.countQueriesDuring(b, func() {
		event(agents)
		b.awaitCluster(agents)
		b.awaitCopies(agents)
		b.sleep(watchFactor * b.time)
	})
}

// replaceLeader stops the leader until another agent leads.
func (b *bench) replaceLeader(agents []*agent) {
	leader, _, err := b.leaderAndFollower(agents)
	kit.Must(b, err)
	leader.End(syscall.SIGTERM)
	err = b.waitFor("another leader", func() error {
		_, _, err := b.leaderAndFollower(agents)
		return err
	})
	kit.Must(b, err)
	leader.Start()
}

// restartReader restarts the agent that reads the first copy.
func (b *bench) restartReader(agents []*agent) {
	states, err := agents[0].api.SourceStates(b.ctx)
	kit.Must(b, err)
	for _, a := range agents {
		if len(states) > 0 && states[0].Reader == a.Name {
			a.End(syscall.SIGTERM)
			a.Start()
			return
		}
	}
	b.Fatal("no agent reads the copies")
}
