package fsm

import (
	"time"

	"postraft/dict/fallback"
	"postraft/fsm/internal/diff"
	"postraft/fsm/internal/state"
	"postraft/fsm/internal/table"
)

// maxSessions is how many sessions are remembered. All nodes must use the same number.
const maxSessions = 1024

// A session holds the last command of a session and its result. See WriteID.
type session struct {
	seq    uint64
	index  uint64 // of the log entry with the command
	result Result
}

// A batch applies a number of log entries and publishes one State for all of them. Readers see none of its changes
// before that. f.mu is held while it exists.
//
// Commands change whole tables with table and replace, and single entries with edit.
type batch struct {
	f            *FSM
	index, term  uint64
	tables       state.Editor       // without the changes of editors: use table
	editors      map[string]*editor // tables whose entries are being changed
	time         time.Time          // when the leader appended the entry, by its clock; only for the history
	origin       Origin             // of the command being applied
	together     uint32             // see Record.Together
	unrecorded   bool               // the history gets no records of single entries, see editKeys
	removalsLeft int                // how many entries enforceLimits may still remove for this command
}

// newBatch starts to apply entries on top of the current State. The caller holds f.mu until the result is published.
func (f *FSM) newBatch() *batch {
	s := f.State()
	return &batch{
		f:       f,
		index:   s.Index,
		term:    s.Term,
		tables:  state.Edit(s),
		editors: map[string]*editor{},
	}
}

// finish returns the State after all entries of the batch.
func (b *batch) finish() *State {
	for name := range b.editors {
		b.table(name)
	}
	return b.tables.State(b.index, b.term)
}

// applyOnce applies c, unless it or a later command of its session was already applied.
func (b *batch) applyOnce(c *Command) Result {
	s, known := b.f.sessions[c.ID.Session]
	switch {
	case known && c.ID.Seq == s.seq:
		return s.result
	case known && c.ID.Seq < s.seq:
		return Result{Status: Stale, Index: b.index}
	case !known && len(b.f.sessions) >= maxSessions:
		b.forgetSession()
	}
	b.origin = c.Origin
	b.together = 0
	b.removalsLeft = maxRemovals
	r := c.Body.apply(b)
	r.Index = b.index
	b.f.sessions[c.ID.Session] = session{seq: c.ID.Seq, index: b.index, result: r}
	return r
}

// forgetSession removes the session whose last command is the oldest.
func (b *batch) forgetSession() {
	oldest, least := ID{}, b.index
	for id, s := range b.f.sessions {
		if s.index < least {
			oldest, least = id, s.index
		}
	}
	delete(b.f.sessions, oldest)
}

// table returns a table, nil if it does not exist.
func (b *batch) table(name string) *Table {
	if e := b.editors[name]; e != nil {
		delete(b.editors, name)
		b.tables.Store(name, e.Table(e.version))
	}
	return b.tables.Table(name)
}

// isFallback reports whether a table is a fallback copy. Unlike table, it keeps the editor for the next entry of the batch.
func (b *batch) isFallback(name string) bool {
	if e := b.editors[name]; e != nil {
		return fallback.IsCopy(name, e.Item)
	}
	return fallback.IsCopy(name, b.tables.Table(name).Item)
}

// replace changes a table as a whole. previous is nil for a new table, and next is nil to remove it.
func (b *batch) replace(name string, previous, next *Table) {
	b.recordWhole(name, Record{Before: previous, Dropped: next == nil})
	if next != nil {
		table.ContinueWriteOrder(next, previous)
		table.ContinueBase(next, previous)
	}
	b.tables.Store(name, next)
	b.enforceLimits(name)
}

// recordWhole completes the record of a change of a whole table, and adds it to the history. The history keeps the previous version
// without its compiled rules, because they take many times the memory of the entries.
func (b *batch) recordWhole(name string, r Record) {
	r.Index = b.index
	r.Time = b.time
	r.Origin = b.origin
	r.Together = b.together
	r.Whole = true
	version := uint64(0)
	if r.Before != nil {
		version = r.Before.Version
		r.Before = table.WithVersion(r.Before, version)
	}
	b.f.history.Add(name, version, r)
}

// An editor makes the next version of a table by changing single items. Each change must be passed to record.
type editor struct {
	*table.Editor
	b       *batch
	name    string
	version uint64 // of the table with the recorded changes
}

// edit returns the editor of a table, nil if the table does not exist.
func (b *batch) edit(name string) *editor {
	if e := b.editors[name]; e != nil {
		return e
	}
	t := b.tables.Table(name)
	if t == nil {
		return nil
	}
	e := &editor{
		Editor:  table.NewEditor(t),
		b:       b,
		name:    name,
		version: t.Version,
	}
	b.editors[name] = e
	return e
}

// record gives the table a new version, and adds a change to the history, with copies of key and values.
func (e *editor) record(c Change, way Way) {
	previous := e.version
	e.version = e.b.index
	if e.b.unrecorded {
		return
	}
	e.b.f.history.Add(e.name, previous, Record{
		Index:    e.b.index,
		Time:     e.b.time,
		Origin:   Origin{Node: e.b.origin.Node, Way: way, Token: e.b.origin.Token, User: e.b.origin.User},
		Change:   diff.Clone(c),
		Together: e.b.together,
	})
}

// Invariant: editKeys and editAsWhole leave the same items. They differ in the history, and in the order in which a cache evicts its
// entries. That order is replicated state, so a command must choose between the two in the same way on every node.
