package fsm

import (
	"maps"
	"time"

	"postraft/dict"
	"postraft/fsm/internal/diff"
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
// Commands change whole tables with table, store and replace, and single entries with edit.
type batch struct {
	f            *FSM
	index, term  uint64
	tables       map[string]*Table  // without the changes of editors: use table
	tablesCopied bool               // readers of the current State use the original
	editors      map[string]*editor // tables whose entries are being changed
	tail         *uncommittedTail
	time         time.Time // when the leader appended the entry, by its clock; only for the history
	origin       Origin    // of the command being applied
	together     uint32    // see Record.Together
	unrecorded   bool      // the history gets no records of single entries, see editKeys
	removalsLeft int       // how many entries removeDue may still remove for this command
}

// newBatch starts to apply entries on top of the current State. The caller holds f.mu until the result is published.
func (f *FSM) newBatch() *batch {
	s := f.State()
	return &batch{f: f, index: s.Index, term: s.Term, tables: s.tables, editors: map[string]*editor{}, tail: s.tail}
}

// finish returns the State after all entries of the batch.
func (b *batch) finish() *State {
	for name := range b.editors {
		b.table(name)
	}
	s := &State{Index: b.index, Term: b.term, tables: b.tables, tail: b.tail.afterEntry(b.index, b.term)}
	for _, t := range s.tables {
		s.size += t.Size()
	}
	return s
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
	b.origin, b.together, b.removalsLeft = c.Origin, 0, maxRemovals
	r := c.Body.apply(b)
	r.Index = b.index
	b.f.sessions[c.ID.Session] = session{c.ID.Seq, b.index, r}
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
		next := e.Table()
		next.cache = e.order.finish()
		b.store(name, next)
	}
	return b.tables[name]
}

// store puts a new version of a table in place, or removes the table if t is nil. The history does not learn of it.
func (b *batch) store(name string, t *Table) {
	if !b.tablesCopied {
		b.tables, b.tablesCopied = maps.Clone(b.tables), true
	}
	if b.tables[name] = t; t == nil {
		delete(b.tables, name)
	}
}

// replace is store for a table whose entries change as a whole. former is nil for a new table.
func (b *batch) replace(name string, former, t *Table) {
	b.recordWhole(name, former, t == nil)
	if t != nil {
		t.continueOrder(former)
	}
	b.store(name, t)
	b.removeDue(name)
}

// recordWhole adds a change of a whole table to the history. The history keeps the previous version, which is nil for a new
// table, without its compiled rules: they take many times the memory of the entries.
func (b *batch) recordWhole(name string, previous *Table, dropped bool) {
	r := Record{
		Index:    b.index,
		Time:     b.time,
		Origin:   b.origin,
		Together: b.together,
		Whole:    true,
		Dropped:  dropped,
	}
	version := uint64(0)
	if previous != nil {
		r.Before = previous.withVersion(previous.Version)
		version = previous.Version
	}
	b.f.history.add(name, version, r)
}

// An editor makes the next version of a table by changing single entries.
type editor struct {
	*ItemEditor
	b     *batch
	name  string
	order *cacheEditor
}

// edit returns the editor of a table, nil if the table does not exist.
func (b *batch) edit(name string) *editor {
	e := b.editors[name]
	if t := b.tables[name]; e == nil && t != nil {
		e = &editor{ItemEditor: t.EditItems(), b: b, name: name, order: t.cache.edit()}
		b.editors[name] = e
	}
	return e
}

// put adds an entry, or replaces its value. It ends a temporary value, and keeps the note.
func (e *editor) put(key, value []byte, source Way) {
	if _, isAnnotated := e.stored(key); isAnnotated {
		e.set(key, e.Item(key).Put(value), source)
		return
	}
	old, _ := e.entries.Put(key, value)
	e.order.recordWrite(key)
	e.record(Change{Key: key, Old: old, New: value}, source)
}

// delete removes the whole item of a key, which must exist.
func (e *editor) delete(key []byte, source Way) {
	e.set(key, dict.Item{}, source)
}

// set replaces the item of a key.
func (e *editor) set(key []byte, item dict.Item, source Way) {
	previous := e.Item(key)
	e.Set(key, item)
	e.recordSet(NewChange(key, previous, item), source)
}

// recordSet adds the change of an item to the history, and to the order of a cache.
func (e *editor) recordSet(change Change, source Way) {
	if change.New == nil {
		e.order.recordDelete(change.Key)
	} else {
		e.order.recordWrite(change.Key)
	}
	e.record(change, source)
}

// record adds a change to the history, with copies of key and values.
func (e *editor) record(c Change, source Way) {
	previous := e.next.Version
	e.next.Version = e.b.index
	if e.b.unrecorded {
		return
	}
	e.b.f.history.add(e.name, previous, Record{
		Index:    e.b.index,
		Time:     e.b.time,
		Origin:   Origin{Node: e.b.origin.Node, Way: source, Token: e.b.origin.Token},
		Change:   diff.Clone(c),
		Together: e.b.together,
	})
}
