package site

// A table of passwords stays secret after Postfix has stopped using it, until it is dropped. So each node keeps a mark for every name that
// such a table has had. A mark (catalog.PasswordMark) has two Raft indexes:
//
//   - HeldAt is an index at which the table with this name held passwords.
//   - DroppedAt is the index at which a table of passwords last lost this name, by a drop or a rename. It is 0 if none has.
//
// The mark is "in force" while HeldAt is the greater one: the table that has the name now is secret. For the name "logins":
//
//	index   event                                   HeldAt   DroppedAt   in force
//	10      Postfix looks up passwords in it        10       0           yes
//	15      Postfix stops using it                  10       0           yes
//	20      it is dropped                           10       20          no
//	25      an unrelated table gets the name        10       20          no
//	30      Postfix looks up passwords in that one  30       20          yes
//
// Nodes exchange their marks on the board, where each node posts records for all others to read. The board also saves them to disk.
//
// Invariant: both indexes of a mark only grow, so the order in which the marks of other nodes arrive does not matter.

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

// mergeAll adds the marks that one node has posted.
func (m passwordMarks) mergeAll(posted passwordMarks) {
	for table, mark := range posted {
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

// markOwnUses marks the tables in which the Postfix of this node looks up passwords.
func (m passwordMarks) markOwnUses(state *fsm.State, uses []passwordUse) {
	for _, use := range uses {
		m.mark(state, use.RaftTable, use.Parameter)
	}
}

// markPostedUses marks the tables in which, according to the board, some node looks up passwords. It skips a name that has been dropped:
// the post may be older than the drop, and must not mark a later table with the same name.
func (m passwordMarks) markPostedUses(state *fsm.State, uses []passwordUse) {
	for _, use := range uses {
		wasDropped := m[use.RaftTable].DroppedAt != 0
		if !wasDropped {
			m.mark(state, use.RaftTable, use.Parameter)
		}
	}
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

	// A marked table may have been dropped, renamed or restored since.
	machine := s.config.Node.FSM()
	state := machine.State()
	for _, table := range slices.Sorted(maps.Keys(marks)) {
		marks.followHistory(machine.History(), state, table)
	}

	marks.markOwnUses(state, s.ownPasswordUses)
	marks.markPostedUses(state, s.postedViewLocked().passwordUses())
	s.postMarksLocked(marks)
	return marks
}

// postMarksLocked posts all marks, including those of other nodes, because the board forgets the records of a node that leaves the cluster.
func (s *Site) postMarksLocked(marks passwordMarks) {
	if len(marks) > 0 { // A site without a table of passwords needs no records.
		board.Post(s.config.Board, marksSubject, marks) // These types always encode.
	}
}

// MarkPasswords records that a table has received passwords from a backup, for the Postfix parameters that had used them. When it returns,
// all nodes that are up have the mark.
func (s *Site) MarkPasswords(ctx context.Context, table string, parameters []string) {
	s.mu.Lock()
	marks := s.updateMarksLocked()
	marks.mark(s.config.Node.FSM().State(), table, parameters...)
	s.postMarksLocked(marks)
	s.mu.Unlock()

	s.config.Board.Broadcast(ctx)
}

// StoredPasswordParameters reads the marks in the data directory of a stopped agent. For each table whose mark is in force, it returns the
// Postfix parameters that have looked up passwords in it, such as smtp_sasl_password_maps.
func StoredPasswordParameters(dataDir string) (map[string][]string, error) {
	saved, err := board.ReadSaved[passwordMarks](filepath.Join(dataDir, board.FileName), marksSubject)
	if err != nil {
		return nil, err
	}
	marks := passwordMarks{}
	for _, posted := range saved {
		marks.mergeAll(posted)
	}
	parameters := map[string][]string{}
	for table, mark := range marks {
		if mark.IsInForce() {
			parameters[table] = mark.Parameters
		}
	}
	return parameters, nil
}
