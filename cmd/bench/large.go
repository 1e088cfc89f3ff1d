package main

// The scenario large shows what the fallback copies of a large site cost: the reader's memory, the statements for the first fill, and
// those after an election and after a restart. Three agents define the copies. The last release and this version take turns on one
// database, because the fill of one would slow down the other.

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

// A readerCost is what one version needs for the copies.
type readerCost struct {
	fillTime       time.Duration
	idleMB, peakMB float64

	// These are numbers of statements. All but the first are counted for the same time.
	fill, idle, election, restart int
}

// largeSite compares the cost of large copies with that in the last release.
func largeSite(b *bench) {
	if !b.canRunPanel() || !b.hasLastRelease() {
		return
	}
	panel := b.startPanel("large", largeFactor*b.mailboxes)
	last := b.measureReader("last", b.releaseBin, panel)
	current := b.measureReader("current", b.bin, panel)

	b.row(fmt.Sprint(largeFactor*b.mailboxes, " mailboxes"), "the last release", "this version", "ratio")
	b.printBesideLastRelease("reader's memory, idle", "%.0f MB", last.idleMB, current.idleMB)
	b.printBesideLastRelease("reader's memory, peak", "%.0f MB", last.peakMB, current.peakMB)
	b.printBesideLastRelease("time for the first fill", "%.0f s", last.fillTime.Seconds(), current.fillTime.Seconds())
	b.printBesideLastRelease("statements, first fill", "%.0f", float64(last.fill), float64(current.fill))
	b.printBesideLastRelease("statements, idle", "%.0f", float64(last.idle), float64(current.idle))
	b.printBesideLastRelease("statements, election", "%.0f", float64(last.election), float64(current.election))
	b.printBesideLastRelease("statements, restart", "%.0f", float64(last.restart), float64(current.restart))
	fmt.Fprintf(b.out, "The last three rows count until %v after all copies are current again.\n", watchFactor*b.time)
}

// measureReader fills the copies of a panel with the programs in the directory bin, and then disturbs the cluster.
func (b *bench) measureReader(name, bin string, panel *panelDatabase) readerCost {
	version := b.withPrograms(name, bin)
	agents := version.startAgents(3)
	defer stopAll(agents)

	var cost readerCost
	start := time.Now()
	cost.fill = panel.countQueriesDuring(b, func() { version.fillCopies(panel, agents) })
	cost.fillTime = time.Since(start)

	cost.idle = version.countQueriesAfter(panel, agents, func([]*agent) {})
	cost.idleMB = largestMemory(agents, "VmRSS:")
	cost.peakMB = largestMemory(agents, "VmHWM:")

	cost.election = version.countQueriesAfter(panel, agents, version.replaceLeader)
	cost.restart = version.countQueriesAfter(panel, agents, version.restartReader)
	cost.peakMB = max(cost.peakMB, largestMemory(agents, "VmHWM:"))
	return cost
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
