package sourcesync

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"postraft/cluster"
	"postraft/ops/internal/support/filestate"
)

// A watched file can stall its table just as a source can. Package filewatch knows only its own host, so this file puts the state of each
// watcher into the node's record, and judges the watchers of all nodes together.

// A fileReport is what a node says about a file that it watches.
type fileReport struct {
	Path      string          `json:"path"`
	State     filestate.State `json:"state"`
	IsOverdue bool            `json:"overdue,omitempty"` // the watcher hangs, in the file system or in a commit
}

// ownFiles holds the files that this node watches. The zero value has none, and it is safe for concurrent use.
type ownFiles struct {
	mu      sync.Mutex // guards byTable
	byTable map[string]ownFile
}

type ownFile struct {
	path     string
	state    filestate.State
	polledAt time.Time
}

// SetWatchedFiles says which files this node watches. Their watchers must call ReportFile.
func (s *Syncer) SetWatchedFiles(files []cluster.WatchedFile) {
	s.files.mu.Lock()
	defer s.files.mu.Unlock()
	byTable := map[string]ownFile{}
	for _, watched := range files {
		file := s.files.byTable[watched.Table]
		if file.path != watched.Path {
			file = ownFile{path: watched.Path, state: filestate.Unread}
		}
		byTable[watched.Table] = file
	}
	s.files.byTable = byTable
}

// ReportFile takes the state of a table's watched file after each poll; see filewatch.Watcher.AfterPoll.
func (s *Syncer) ReportFile(table string, state filestate.State) {
	if state == filestate.Imported {
		s.proposals.withdraw(table) // A refused edit may have been reverted, which needs no import.
	}
	s.files.mu.Lock()
	defer s.files.mu.Unlock()
	if file, isWatched := s.files.byTable[table]; isWatched {
		s.files.byTable[table] = ownFile{path: file.path, state: state, polledAt: time.Now()}
	}
}

// reports returns what the other nodes should know, by table.
func (f *ownFiles) reports() map[string]fileReport {
	f.mu.Lock()
	defer f.mu.Unlock()
	reports := map[string]fileReport{}
	for table, file := range f.byTable {
		reports[table] = fileReport{
			Path:      file.path,
			State:     file.state,
			IsOverdue: !file.polledAt.IsZero() && time.Since(file.polledAt) > overdueMargin,
		}
	}
	return reports
}

// A watcher is a node that watches a file.
type watcher struct {
	cluster.Server
	fileReport
}

// symptomOfWatchers returns the most urgent symptom among the nodes that watch copies of one table's file.
//
// An edit that one node cannot import counts even if the other copies are in order, because they may lack that edit. A node that is down
// or has no copy in use counts only if no other node does the job.
func symptomOfWatchers(watchers []watcher) symptom {
	hasWorkingCopy := slices.ContainsFunc(watchers, func(w watcher) bool { return w.symptom() == symptom{} })
	var urgent symptom
	for _, w := range watchers {
		current := w.symptom()
		if current == (symptom{}) || hasWorkingCopy && !w.hasCopyInUse() {
			continue
		}
		if urgent == (symptom{}) || current.grace < urgent.grace {
			urgent = current
		}
	}
	return urgent
}

func (w watcher) hasCopyInUse() bool {
	return w.IsAlive && w.State != filestate.Missing && w.State != filestate.Outdated
}

func (w watcher) symptom() symptom {
	file := fmt.Sprintf("its watched file %s on %s", w.Path, w.Name)
	switch {
	case !w.IsAlive:
		return symptom{reason: w.Name + ", which watches its file, is unreachable", grace: takeoverGrace}
	case w.IsOverdue:
		return symptom{reason: "the import of " + file + " is overdue"}
	case w.State == filestate.Imported:
		return symptom{}
	case w.State == filestate.Unread:
		return symptom{reason: file + " has not yet been read", grace: firstFileGrace}
	case w.State == filestate.Missing:
		return symptom{reason: file + " is missing", grace: takeoverGrace}
	case w.State == filestate.Delayed:
		return symptom{reason: "the import of " + file + " is delayed", grace: takeoverGrace}
	default:
		return symptom{reason: file + " cannot be imported"}
	}
}
