package site

// A table of passwords stays secret after Postfix has stopped using it, until it is dropped. So each node keeps a catalog.PasswordMark for
// every name that such a table has had, and brings these marks up to date in three steps:
//
//  1. It merges the marks of all nodes from the board. Both indexes of a mark only grow, so the order in which they arrive does not matter.
//  2. It follows each marked table through the history, where it may have been dropped, renamed or restored (passwordhistory.go).
//  3. It marks the tables in which Postfix looks up passwords now.
//
// The node then posts all its marks, because the board forgets the records of a node that leaves the cluster. The board also saves them.

import (
	"context"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"postraft/cluster/board"
	"postraft/fsm"
	"postraft/ops/postfix/catalog"
)

const (
	marksSubject board.Subject = "password-tables"

	// marksInterval is how often an idle node updates its marks. It must see a drop or a rename before the history forgets that.
	marksInterval = 10 * time.Second
)

// passwordMarks has the marks by the name of their table.
type passwordMarks map[string]catalog.PasswordMark

// merge adds what another mark knows about a name.
func (m passwordMarks) merge(table string, other catalog.PasswordMark) {
	known := m[table]
	parameters := slices.Concat(known.Parameters, other.Parameters)
	slices.Sort(parameters)
	m[table] = catalog.PasswordMark{
		Parameters: slices.Compact(parameters),
		HeldAt:     max(known.HeldAt, other.HeldAt),
		DroppedAt:  max(known.DroppedAt, other.DroppedAt),
	}
}

func (m passwordMarks) mergeAll(others passwordMarks) {
	for table, mark := range others {
		m.merge(table, mark)
	}
}

// mark records that a table holds passwords, if it exists. A mark that is in force keeps its index, so that it need not be posted again.
func (m passwordMarks) mark(state *fsm.State, table string, parameters ...string) {
	if _, exists := state.Table(table); !exists {
		return
	}
	mark := catalog.PasswordMark{Parameters: parameters}
	if !m[table].IsInForce() {
		mark.HeldAt = state.Index
	}
	m.merge(table, mark)
}

// keepMarks updates the marks until ctx ends.
func (s *Site) keepMarks(ctx context.Context) {
	for ctx.Err() == nil {
		changedCh := s.config.Board.Changed()
		s.updateMarks()
		select {
		case <-changedCh:
		case <-time.After(marksInterval):
		case <-ctx.Done():
		}
	}
}

// updateMarks brings the marks up to date, and returns them. The caller must not modify them.
func (s *Site) updateMarks() passwordMarks {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.updateMarksLocked()
}

func (s *Site) updateMarksLocked() passwordMarks {
	marks := passwordMarks{}
	for _, posted := range board.Posts[passwordMarks](s.config.Board, marksSubject) {
		marks.mergeAll(posted)
	}

	machine := s.config.Node.FSM()
	state := machine.State()
	for _, table := range slices.Sorted(maps.Keys(marks)) {
		marks.followHistory(machine.History(), state, table)
	}

	for _, use := range s.ownPasswordUses {
		marks.mark(state, use.RaftTable, use.Parameter)
	}
	// A posted profile may be older than the drop of its table, so it must not mark a later table with the same name.
	for _, use := range s.postedViewLocked().passwordUses() {
		if marks[use.RaftTable].DroppedAt == 0 {
			marks.mark(state, use.RaftTable, use.Parameter)
		}
	}

	s.postMarksLocked(marks)
	return marks
}

func (s *Site) postMarksLocked(marks passwordMarks) {
	if len(marks) > 0 { // A site without a table of passwords needs no records.
		board.Post(s.config.Board, marksSubject, marks) // These types always encode.
	}
}

// MarkPasswords records that a table has received passwords from a backup, for the parameters that had used them. When it returns, all
// nodes that are up know that.
func (s *Site) MarkPasswords(ctx context.Context, table string, parameters []string) {
	s.mu.Lock()
	marks := s.updateMarksLocked()
	marks.mark(s.config.Node.FSM().State(), table, parameters...)
	s.postMarksLocked(marks)
	s.mu.Unlock()

	s.config.Board.Broadcast(ctx)
}

// StoredPasswordUsers returns the parameters for which a stopped agent has known each table to hold passwords.
func StoredPasswordUsers(dataDir string) (map[string][]string, error) {
	records, err := board.ReadSaved[passwordMarks](filepath.Join(dataDir, board.FileName), marksSubject)
	if err != nil {
		return nil, err
	}
	marks := passwordMarks{}
	for _, posted := range records {
		marks.mergeAll(posted)
	}
	users := map[string][]string{}
	for table, mark := range marks {
		if mark.IsInForce() {
			users[table] = mark.Parameters
		}
	}
	return users, nil
}
