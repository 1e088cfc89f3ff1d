package adopted

// Two relays may each watch a file for the same raft table. If a deployment updates only one of those files, the other relay keeps its old
// entries, and may reject a recipient that the rest of the cluster accepts. The watcher of each file reports such a difference to the
// Monitor, which shows it in the status of every node.

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"postraft/ops/api"
)

// deploymentTime is how long a file may differ from its table without a warning. A deployment reaches the relays one after another.
const deploymentTime = 30 * time.Second

// A WatchedFile is the state of a file that this agent imports into a raft table.
type WatchedFile struct {
	Table string
	Path  string

	// DiffersSince is zero unless the file differs from the table, and another node watches a file for that table too.
	DiffersSince time.Time
}

// watchedFiles holds the latest report of each watcher. It has a lock of its own, so that a watcher never waits for Monitor.Check.
type watchedFiles struct {
	mu      sync.Mutex // guards byTable
	byTable map[string]WatchedFile
}

// ReportWatchedFile records the state of a file for the next Check.
func (m *Monitor) ReportWatchedFile(file WatchedFile) {
	m.watchedFiles.mu.Lock()
	defer m.watchedFiles.mu.Unlock()
	m.watchedFiles.byTable[file.Table] = file
}

// differingFileFindings returns a finding for each file that has differed from its table for too long. watchedTables lists the tables that
// still have a watcher, because the last report of a stopped one stays in memory.
func (m *Monitor) differingFileFindings(watchedTables []string) []finding {
	m.watchedFiles.mu.Lock()
	defer m.watchedFiles.mu.Unlock()
	var findings []finding
	for _, table := range slices.Sorted(maps.Keys(m.watchedFiles.byTable)) {
		file := m.watchedFiles.byTable[table]
		isOverdue := !file.DiffersSince.IsZero() && time.Since(file.DiffersSince) >= deploymentTime
		if isOverdue && slices.Contains(watchedTables, table) {
			findings = append(findings, m.differingFileFinding(file))
		}
	}
	return findings
}

func (m *Monitor) differingFileFinding(file WatchedFile) finding {
	found := finding{
		Table:   file.Table,
		Summary: fmt.Sprintf("the watched file %s differs from table %s", file.Path, file.Table),
		Details: "another node watches a file for that table too, and the next change of either file will overwrite the table",
		Advice:  "deploy the same entries to all relays that watch the file; to see what has changed, run: postraft history " + file.Table,
		Impact:  api.ImpactNone,
	}
	if _, postfixReadsFile := m.PublishedFile(file.Table); postfixReadsFile {
		found.Impact = api.ImpactRejected
	}
	return found
}
