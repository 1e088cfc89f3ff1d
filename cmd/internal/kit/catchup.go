package kit

// An agent reports that it is ready as soon as it can answer lookups, and does the rest of its work in the background. A test that stops
// a database or a node before that work is done passes on an idle machine, and fails on a busy one. This file waits for all of it.

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// AwaitCaughtUp waits until the given agents of a healthy cluster have finished their background work. It takes three steps, because
// each one causes work for the next:
//
//  1. Every source, such as an SQL query that fills a table, has been synchronized, and all agents know which node reads it.
//  2. Every agent has applied the log entries that any of them knew to be committed after step 1.
//  3. Every agent has updated what it derives from its tables and its configuration; see checkDerivedState.
//
// It does not start a sync. After changing a database, run "source sync" first.
func AwaitCaughtUp(t testing.TB, agents ...*Agent) {
	t.Helper()
	testkit.Within(t, testkit.LongPatience, "all sources are synchronized", func() error {
		return checkSources(agents)
	})

	var committed uint64
	for _, agent := range agents {
		status, err := agent.Status()
		Must(t, err)
		committed = max(committed, status.CommitIndex)
	}

	for _, agent := range agents {
		testkit.Within(t, testkit.LongPatience, agent.Name+" has caught up", func() error {
			status, err := agent.Status()
			if err != nil {
				return err
			}
			if err := checkLog(status, committed); err != nil {
				return err
			}
			return checkDerivedState(status)
		})
	}
}

// checkSources returns an error unless all agents know the same sources, and the latest sync of each has succeeded.
func checkSources(agents []*Agent) error {
	var previous []string
	for i, agent := range agents {
		tables, err := agent.synchronizedTables()
		if err != nil {
			return fmt.Errorf("%s: %w", agent.Name, err)
		}
		if i > 0 && !slices.Equal(tables, previous) {
			return fmt.Errorf("%s knows sources for %q, but %s for %q", agent.Name, tables, agents[i-1].Name, previous)
		}
		previous = tables
	}
	return nil
}

// synchronizedTables returns the sorted names of the tables that have a source. It fails if one of them is not synchronized.
func (a *Agent) synchronizedTables() ([]string, error) {
	sources, err := a.Admin(testkit.Patience).SourceStates(a.t.Context())
	if err != nil {
		return nil, err
	}
	var tables []string
	for _, source := range sources {
		if source.Reader == "" || source.Read.IsZero() || source.Error != "" {
			return nil, fmt.Errorf("table %s is not synchronized: %+v", source.Table, source)
		}
		tables = append(tables, source.Table)
	}
	return tables, nil
}

// checkLog returns an error unless a node follows a leader, and has applied the log up to an index.
func checkLog(status api.Status, index uint64) error {
	switch {
	case !status.Ready:
		return fmt.Errorf("it is not ready: %s", status.NotReady)
	case status.Leader == "":
		return errors.New("it knows no leader")
	case status.AppliedIndex < index:
		return fmt.Errorf("it has applied %d of %d log entries", status.AppliedIndex, index)
	default:
		return nil
	}
}

// checkDerivedState returns an error unless a node is prepared for an outage: it knows that its tables are current, its copies of
// database tables are filled, its local table files are written, and it knows which lookups to defer once a table becomes stale.
func checkDerivedState(status api.Status) error {
	if len(status.StaleTables) > 0 {
		return errors.New(status.StaleTables[0].String())
	}
	for _, fallback := range status.Fallbacks {
		if !fallback.Ready {
			return fmt.Errorf("the fallback copy of %s is not filled", fallback.Table)
		}
	}
	for _, mirror := range status.Mirrors {
		if !mirror.Current {
			return fmt.Errorf("the mirror of %s is not current: %+v", mirror.Table, mirror)
		}
	}
	if status.StaleRulePending {
		return errors.New("the rule for stale tables does not reflect the configuration yet")
	}
	return nil
}
