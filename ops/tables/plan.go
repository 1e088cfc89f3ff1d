package tables

import (
	"context"
	"iter"
	"slices"
	"time"

	"postraft/fsm"
)

// A Plan is the effect that an operation will have if it is committed. It says for each table which keys get which items, and what
// that decision rests on. Previews, counts, checks and the commit all use the same plan.
//
// Invariant: a plan is committed only while everything is unchanged that was read through it. A read that is wider than necessary
// makes the plan conflict with unrelated writers, so a check should use Peek if it only informs.
type Plan struct {
	// Tables lists the tables that the operation writes to.
	Tables []*TableChange

	// Forced is true if the request asks to override the safety limits, or restores content that
	// was accepted before.
	Forced bool

	// These are the inputs of the plan.
	node          Node
	state         *fsm.State
	now           time.Time
	attempt       attemptKind
	isConditional bool // the caller has a Precondition

	reads  map[string]*reads // by table name
	way    fsm.Way
	result Result // completed by commit

	command     fsm.Body // if not nil, it is committed instead of Tables, which then only describe it
	dropsOthers bool     // the commit drops every table that it does not restore

	// release, if not nil, is called when no further attempt can follow. It lets go of the operation's entries, so that they are
	// freed while they are sent.
	release func()

	// finish, if not nil, completes the operation once the tables are as planned.
	finish func(ctx context.Context) error
}

// reads says what a plan has read of one table.
type reads struct {
	version   bool // everything, including whether the table exists
	permanent bool // all permanent values
	text      bool // the text of a pattern table
	keys      [][]byte
}

func newPlan(node Node, attempt attemptKind) *Plan {
	return &Plan{
		node:    node,
		state:   node.FSM().State(),
		now:     node.Now(),
		attempt: attempt,
		reads:   map[string]*reads{},
		way:     fsm.WayCommand,
	}
}

// Read returns any table as it is before the change, or nil if it does not exist. Any change of that table then outdates the plan.
func (p *Plan) Read(name string) *fsm.Table {
	p.readsOf(name).version = true
	return p.Peek(name)
}

// Peek is like Read, but the commit does not depend on the table.
func (p *Plan) Peek(name string) *fsm.Table {
	table, _ := p.state.Table(name)
	return table
}

// readPermanent makes the commit depend on the permanent values of a table.
func (p *Plan) readPermanent(name string) {
	p.readsOf(name).permanent = true
}

// readText makes the commit depend on the text of a pattern table, but not on its single networks.
func (p *Plan) readText(name string) {
	p.readsOf(name).text = true
}

// readKey makes the commit depend on the item of one key. The keys that a plan writes need no such call.
func (p *Plan) readKey(name string, key []byte) {
	reads := p.readsOf(name)
	reads.keys = append(reads.keys, key)
}

func (p *Plan) readsOf(name string) *reads {
	if p.reads[name] == nil {
		p.reads[name] = &reads{}
	}
	return p.reads[name]
}

// Imported returns the number of entries in an import, including those that do not change. It is 0 for other operations.
func (p *Plan) Imported() int {
	return p.result.Import.Imported()
}

// MayBeStale reports whether the plan's tables may lack acknowledged changes. A check that needs current tables can
// return fsm.ErrConflict, and is then called with a plan that has them.
func (p *Plan) MayBeStale() bool {
	return p.attempt == withoutBarrier
}

// Preview yields each table name with an entry that the plan changes. The permanent and the temporary value of a key are separate
// entries. The commit does not depend on anything because of this call.
func (p *Plan) Preview() iter.Seq2[string, fsm.Change] {
	return func(yield func(string, fsm.Change) bool) {
		for _, table := range p.Tables {
			for change := range fsm.ByLayer(table.changes) {
				if !yield(table.Name, change) {
					return
				}
			}
		}
	}
}

// writes reports whether the plan has anything to commit.
func (p *Plan) writes() bool {
	return slices.ContainsFunc(p.Tables, (*TableChange).writes)
}

// addEdit adds the change of some keys of an existing table. changes must ascend by key, and be safe to iterate more than once. A
// change without effect is left out, except that a cache gets the write, because that renews its entry.
func (p *Plan) addEdit(name string, changes iter.Seq[fsm.Change]) *TableChange {
	table := &TableChange{
		Name:    name,
		plan:    p,
		action:  fsm.ActionEdit,
		changes: filter(changes, isEffective),
	}
	table.stored = table.changes
	if p.Peek(name).Settings.IsCache() {
		table.stored = filter(changes, func(change fsm.Change) bool { return change.New != nil || isEffective(change) })
	}
	p.Tables = append(p.Tables, table)
	return table
}

// addWhole adds a change that makes a table equal to after. Nil stands for no table.
func (p *Plan) addWhole(name string, action fsm.Action, after *fsm.Table) *TableChange {
	before := p.Peek(name)
	table := &TableChange{
		Name:       name,
		Creates:    before == nil,
		Structural: true,
		plan:       p,
		action:     action,
		changes:    changesBetween(before, after),
		stored:     noChanges,
		after:      after,
	}
	p.Tables = append(p.Tables, table)
	return table
}

func isEffective(change fsm.Change) bool {
	return !change.IsEmpty()
}

// noChanges is the empty sequence of changes.
func noChanges(func(fsm.Change) bool) {}

// filter yields the changes that keep accepts.
func filter(changes iter.Seq[fsm.Change], keep func(fsm.Change) bool) iter.Seq[fsm.Change] {
	return func(yield func(fsm.Change) bool) {
		for change := range changes {
			if keep(change) && !yield(change) {
				return
			}
		}
	}
}

func hasAny(changes iter.Seq[fsm.Change]) bool {
	for range changes {
		return true
	}
	return false
}
