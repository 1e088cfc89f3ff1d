package sourcesync

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"postraft/cluster"
	"postraft/dict/base/wait"
	"postraft/ops/source/filestate"
)

// A watched file can make its table stale just as a source can. Package filewatch knows only its own host, so this file puts the state of
// each watcher into the node's record, and judges the watchers of all nodes together.

// A fileReport is what a node says about a file that it watches.
type fileReport struct {
	Path      string          `json:"path"`
	State     filestate.State `json:"state"`
	IsOverdue bool            `json:"overdue,omitempty"` // the watcher hangs, in the file system or in a commit
	IsHeld    bool            `json:"held,omitempty"`    // see filestate.Report
	Receipt   receipt         `json:"receipt"`

	IsPublished bool `json:"published,omitempty"` // see filestate.Poll
}

// ownFiles holds the files that this node watches. The zero value has none, and it is safe for concurrent use.
type ownFiles struct {
	mu      sync.Mutex // guards byTable
	byTable map[string]ownFile
}

type ownFile struct {
	path        string
	state       filestate.State
	isHeld      bool
	isPublished bool
	polledAt    time.Time
	receipts    receipts

	// checked is the index up to which the watcher has been told of restores. It is 0 for a file that this node has not watched before.
	checked uint64
}

// SetWatchedFiles says which files this node watches. Their watchers must call BeginFilePoll and ReportFile.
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
	wait.Wake(s.configuredCh)
}

// WatchedFiles returns the watched files of all nodes, sorted by node. Unlike the leader's report, the board still has those of a node that
// has been down since before the last election.
func (s *Syncer) WatchedFiles() []cluster.WatchedFile {
	c := s.coordinator.Load()
	if c == nil {
		return nil
	}
	known := c.site.Load()
	if known.lacksOthers {
		return c.node.WatchedFiles()
	}
	files := s.files.list(c.node.Name()) // This node's own record follows a reload only after a moment.
	for table, watchers := range known.watchers {
		for _, w := range watchers {
			if w.ID != c.node.ID() {
				files = append(files, cluster.WatchedFile{Node: w.Name, Table: table, Path: w.Path})
			}
		}
	}
	slices.SortFunc(files, func(a, b cluster.WatchedFile) int { return cmp.Compare(a.Node, b.Node) })
	return files
}

// IsFileMissingOrRefused reports whether a table is waiting for an operator: the file of some node is unreadable, invalid or refused, or no
// node finds its file. A node that is down counts with the last state that it has reported.
func (s *Syncer) IsFileMissingOrRefused(table string) bool {
	c := s.coordinator.Load()
	if c == nil {
		return false
	}
	var states []filestate.State
	for _, w := range c.site.Load().watchers[table] {
		if w.ID != c.node.ID() {
			states = append(states, w.State)
		}
	}
	// This node's status shows a refusal before its record does, and the operator may act on it at once.
	if own, isWatched := s.files.stateOf(table); isWatched {
		states = append(states, own)
	}

	isRefused := slices.Contains(states, filestate.Failed) || slices.Contains(states, filestate.Outdated)
	isFound := slices.ContainsFunc(states, func(state filestate.State) bool { return state != filestate.Missing })
	return isRefused || len(states) > 0 && !isFound
}

func (f *ownFiles) stateOf(table string) (state filestate.State, isWatched bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	file, isWatched := f.byTable[table]
	return file.state, isWatched
}

func (f *ownFiles) list(node string) []cluster.WatchedFile {
	f.mu.Lock()
	defer f.mu.Unlock()
	var files []cluster.WatchedFile
	for table, file := range f.byTable {
		files = append(files, cluster.WatchedFile{Node: node, Table: table, Path: file.path})
	}
	return files
}

// resume continues from what a node has posted before its restart, so that its watchers learn of a restore while it was down.
func (f *ownFiles) resume(known *site, id string) {
	for table, watchers := range known.watchers {
		for _, w := range watchers {
			if w.ID == id {
				f.update(table, func(file *ownFile) {
					file.receipts = receipts{latest: w.Receipt, posted: w.Receipt}
					file.checked = w.Receipt.Began
				})
			}
		}
	}
}

// update changes the state of a table's file, if this node watches one.
func (f *ownFiles) update(table string, change func(file *ownFile)) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if file, isWatched := f.byTable[table]; isWatched {
		change(&file)
		f.byTable[table] = file
	}
}

// BeginFilePoll is filewatch.Watcher.BeforePoll for the watched file of a table.
func (s *Syncer) BeginFilePoll(ctx context.Context, table string) filestate.Poll {
	c := s.coordinator.Load()
	if c == nil {
		return filestate.Poll{}
	}
	poll := filestate.Poll{Index: c.beginIndex(ctx, table)}
	state := c.node.FSM().State()
	s.files.update(table, func(file *ownFile) {
		poll.WasRestored = file.checked > 0 && c.wasRestored(state, table, file.checked)
		file.checked = state.Index
	})
	return poll
}

// ReportFile is filewatch.Watcher.AfterPoll for the watched file of a table.
func (s *Syncer) ReportFile(table string, report filestate.Report) {
	if report.State == filestate.Imported {
		s.proposals.withdraw(table) // A refused edit may have been reverted, which needs no import.
	}
	latest := receipt{Began: report.ReadAt}
	if c := s.coordinator.Load(); c != nil {
		if imported, exists := c.node.FSM().State().Table(table); exists {
			latest.Version = imported.Version
		}
	}
	s.files.update(table, func(file *ownFile) {
		if report.State == filestate.Imported {
			file.receipts.latest = latest
			if file.state != filestate.Imported || file.isOverdue() {
				file.receipts.posted = latest
			}
		}
		file.state = report.State
		file.isHeld = report.IsHeld
		file.isPublished = report.IsPublished
		file.polledAt = time.Now()
	})
}

func (f ownFile) isOverdue() bool {
	return !f.polledAt.IsZero() && time.Since(f.polledAt) > overdueMargin
}

func (f *ownFiles) isEmpty() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.byTable) == 0
}

// reports returns what the other nodes should know, by table. requested returns the index that they have requested for a table.
func (f *ownFiles) reports(requested func(table string) uint64) map[string]fileReport {
	f.mu.Lock()
	defer f.mu.Unlock()
	reports := map[string]fileReport{}
	for table, file := range f.byTable {
		file.receipts.serve(requested(table))
		f.byTable[table] = file
		reports[table] = fileReport{
			Path:        file.path,
			State:       file.state,
			IsOverdue:   file.isOverdue(),
			IsHeld:      file.isHeld,
			Receipt:     file.receipts.posted,
			IsPublished: file.isPublished,
		}
	}
	return reports
}

// A watcher is a node that watches a file.
type watcher struct {
	cluster.Server
	fileReport
}

// statusOfWatchers returns the receipts and the most urgent cause of the nodes that watch a file for one table. Each has its own file.
//
// An edit that one node cannot import counts even if the other files are in order, because they may lack that edit. A node that is down
// or has no file in use counts only if no other node does the job.
func statusOfWatchers(watchers []watcher) importStatus {
	var found importStatus
	for _, w := range watchers {
		if w.cause() == (cause{}) {
			found.receipts = append(found.receipts, w.Receipt)
		}
	}
	hasWorkingWatcher := len(found.receipts) > 0
	for _, w := range watchers {
		current := w.cause()
		if current == (cause{}) || hasWorkingWatcher && !w.hasFileInUse() {
			continue
		}
		if found.cause == (cause{}) || current.warningDelay < found.cause.warningDelay {
			found.cause = current
		}
	}
	return found
}

func (w watcher) hasFileInUse() bool {
	return w.IsAlive && w.State != filestate.Missing && w.State != filestate.Outdated
}

func (w watcher) cause() cause {
	file := fmt.Sprintf("its watched file %s on %s", w.Path, w.Name)
	switch {
	case !w.IsAlive:
		return unreachable(w.Name + ", which watches its file,")
	case w.IsOverdue:
		return cause{reason: "the import of " + file + " is overdue"}
	case w.State == filestate.Imported:
		return cause{}
	case w.State == filestate.Unread:
		return cause{reason: file + " has not yet been read", warningDelay: firstSyncWarningDelay}
	case w.State == filestate.Missing:
		return cause{reason: file + " is missing", warningDelay: takeoverWarningDelay}
	case w.IsHeld:
		return cause{reason: file + " has lost most entries, and may be only partly written", warningDelay: heldWarningDelay, isPlanned: true}
	case w.State == filestate.Delayed:
		return cause{reason: "the import of " + file + " is delayed", warningDelay: takeoverWarningDelay}
	default:
		return cause{reason: file + " cannot be imported"}
	}
}
