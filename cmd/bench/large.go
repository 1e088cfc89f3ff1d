package main

// The scenario large shows what the fallback copies of a large site cost: the reader's memory, the statements for the first fill, and
// those after an election and after a restart. Three agents define the copies. The last release and this version take turns on one
// database, because the fill of one would slow down the other.

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"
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
func largeSite(b *bench) error {
	if !hasMariaDB() || os.Geteuid() != 0 {
		fmt.Fprintln(b.out, "LEFT OUT: this scenario needs root, mariadb-server and postfix-mysql")
		return nil
	}
	if !b.hasLastRelease() {
		return nil
	}
	panel, err := b.startPanel("large", largeFactor*b.mailboxes)
	if err != nil {
		return err
	}
	last, err := b.measureReader("last", b.releaseBin, panel)
	if err != nil {
		return fmt.Errorf("the last release: %w", err)
	}
	current, err := b.measureReader("current", b.bin, panel)
	if err != nil {
		return fmt.Errorf("this version: %w", err)
	}

	b.row(fmt.Sprint(largeFactor*b.mailboxes, " mailboxes"), "the last release", "this version", "ratio")
	b.printBesideLastRelease("reader's memory, idle", "%.0f MB", last.idleMB, current.idleMB)
	b.printBesideLastRelease("reader's memory, peak", "%.0f MB", last.peakMB, current.peakMB)
	b.printBesideLastRelease("time for the first fill", "%.0f s", last.fillTime.Seconds(), current.fillTime.Seconds())
	b.printBesideLastRelease("statements, first fill", "%.0f", float64(last.fill), float64(current.fill))
	b.printBesideLastRelease("statements, idle", "%.0f", float64(last.idle), float64(current.idle))
	b.printBesideLastRelease("statements, election", "%.0f", float64(last.election), float64(current.election))
	b.printBesideLastRelease("statements, restart", "%.0f", float64(last.restart), float64(current.restart))
	fmt.Fprintf(b.out, "The last three rows count until %v after all copies are current again.\n", watchFactor*b.time)
	return nil
}

// measureReader fills the copies of a panel with the programs in the directory bin, and then disturbs the cluster.
func (b *bench) measureReader(name, bin string, panel *panelDatabase) (readerCost, error) {
	version, err := b.withPrograms(name, bin)
	if err != nil {
		return readerCost{}, err
	}
	agents, err := version.startAgents(3)
	if err != nil {
		return readerCost{}, err
	}
	defer stopAll(agents)

	var cost readerCost
	start := time.Now()
	cost.fill, err = panel.countQueriesDuring(func() error { return version.fillCopies(panel, agents) })
	if err != nil {
		return readerCost{}, err
	}
	cost.fillTime = time.Since(start)

	cost.idle, err = version.countQueriesAfter(panel, agents, func([]*agent) error { return nil })
	if err != nil {
		return readerCost{}, err
	}
	cost.idleMB = largestMemory(agents, "VmRSS:")
	cost.peakMB = largestMemory(agents, "VmHWM:")

	cost.election, err = version.countQueriesAfter(panel, agents, version.replaceLeader)
	if err != nil {
		return readerCost{}, err
	}
	cost.restart, err = version.countQueriesAfter(panel, agents, version.restartReader)
	if err != nil {
		return readerCost{}, err
	}
	cost.peakMB = max(cost.peakMB, largestMemory(agents, "VmHWM:"))
	return cost, nil
}

// fillCopies defines the fallback copies of a panel on all agents, and waits until they are filled.
func (b *bench) fillCopies(panel *panelDatabase, agents []*agent) error {
	if err := panel.writeFiles(); err != nil {
		return err
	}
	var sources []string
	for _, name := range slices.Sorted(maps.Keys(panelQueries())) {
		sources = append(sources, name+"=fallback:"+panel.table(name))
	}
	for _, a := range agents {
		if err := os.WriteFile(a.Path("postraft.cf"), []byte("source = "+strings.Join(sources, ", ")+"\n"), 0o644); err != nil {
			return err
		}
		if err := a.Cmd.Process.Signal(syscall.SIGHUP); err != nil {
			return err
		}
	}
	return b.awaitCopies(agents)
}

// awaitCopies waits until each agent has complete and current copies of all tables of a panel.
func (b *bench) awaitCopies(agents []*agent) error {
	return b.poll("complete fallback copies", 250*time.Millisecond, fillTimeout, func() error {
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
}

// countQueriesAfter returns how many statements the server receives from an event until some time after the cluster has recovered.
func (b *bench) countQueriesAfter(panel *panelDatabase, agents []*agent, event func([]*agent) error) (int, error) {
	return panel.countQueriesDuring(func() error {
		if err := event(agents); err != nil {
			return err
		}
		if err := b.awaitCluster(agents); err != nil {
			return err
		}
		if err := b.awaitCopies(agents); err != nil {
			return err
		}
		b.sleep(watchFactor * b.time)
		return nil
	})
}

// replaceLeader stops the leader until another agent leads.
func (b *bench) replaceLeader(agents []*agent) error {
	leader, _, err := b.leaderAndFollower(agents)
	if err != nil {
		return err
	}
	leader.End(syscall.SIGTERM)
	err = b.waitFor("another leader", func() error {
		_, _, err := b.leaderAndFollower(agents)
		return err
	})
	if err != nil {
		return err
	}
	leader.Start()
	return nil
}

// restartReader restarts the agent that reads the first copy.
func (b *bench) restartReader(agents []*agent) error {
	states, err := agents[0].api.SourceStates(b.ctx)
	if err != nil {
		return err
	}
	for _, a := range agents {
		if len(states) > 0 && states[0].Reader == a.Name {
			a.End(syscall.SIGTERM)
			a.Start()
			return nil
		}
	}
	return errors.New("no agent reads the copies")
}

// largestMemory returns the highest value that any of the agents has for a field of /proc/PID/status, in megabytes.
func largestMemory(agents []*agent, field string) float64 {
	largest := 0
	for _, a := range agents {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", a.Cmd.Process.Pid)) // Without it, the figure is zero.
		largest = max(largest, kilobytes(status, field))
	}
	return float64(largest) / 1000
}
