package tables

import (
	"context"
	"iter"
	"slices"
	"time"

	"postraft/fsm"
)

// A Plan is the effect that an operation will have if it is committed. It says for each table which keys get which items, and what
// that decision depends on. Previews, counts, checks and the commit all use the same plan.
//
// An item is all that a table has for one key: a permanent value, a temporary value that covers it until it expires, and their notes.
//
// Invariant: the commit fails with a conflict if anything that the plan depends on has changed. Whoever decides something from a table
// must therefore call Read or a dependOn method. A dependency that is wider than necessary makes the plan conflict with unrelated
// writers, so a check that only informs uses Peek.
type Plan struct {
	// Tables lists the tables that the operation writes to.
	Tables []*TableChange

	// Forced is true if the request asks to override the safety limits, or restores content that was accepted before.
	Forced bool

	planInputs
	commitOptions

	dependencies map[string]*dependency // by table name
	result       Result                 // completed by commit
}

// planInputs is what a plan is made from. It never changes.
type planInputs struct {
	node          Node
	state         *fsm.State
	now           time.Time
	attempt       attemptKind
	isConditional bool // the caller has a Precondition
}

// commitOptions is what the plan method of an operation may set besides the tables. The fields are independent of each other, except that
// command excludes dropsOthers.
type commitOptions struct {
	way fsm.Way // how the history says that the change was made

	// command, if not nil, is committed instead of Plan.Tables, which then only describe it. It serves the changes that are not about
	// entries, such as a rename.
	command fsm.Body

	// dropsOthers makes the restore of a snapshot drop every table that it lacks.
	dropsOthers bool

	// release, if not nil, is called when no further attempt can follow. It lets go of the operation's own reference to its entries.
	release func()

	// finish, if not nil, completes the operation once the tables are as planned.
	finish func(ctx context.Context) error
}

// A dependency says which parts of one table must be unchanged at the commit.
type dependency struct {
	wholeTable bool     // everything, including whether the table exists; the other fields then do not matter
	permanent  bool     // all permanent values
	text       bool     // the rules of a pattern table, without the networks that were put into it one by one
	keys       [][]byte // the items of these keys
}

func newPlan(node Node, attempt attemptKind) *Plan {
	return &Plan{
		planInputs:    planInputs{node: node, state: node.FSM().State(), now: node.Now(), attempt: attempt},
		commitOptions: commitOptions{way: fsm.WayCommand},
		dependencies:  map[string]*dependency{},
	}
}

// Read returns any table as it is before the change, or nil if it does not exist. Any change of that table then outdates the plan.
func (p *Plan) Read(name string) *fsm.Table {
	p.dependOnWholeTable(name)
	return p.Peek(name)
}

// Peek is like Read, but the commit does not depend on the table.
func (p *Plan) Peek(name string) *fsm.Table {
	table, _ := p.state.Table(name)
	return table
}

func (p *Plan) dependOnWholeTable(name string) {
	p.dependencyOn(name).wholeTable = true
}

func (p *Plan) dependOnPermanent(name string) {
	p.dependencyOn(name).permanent = true
}

func (p *Plan) dependOnText(name string) {
	p.dependencyOn(name).text = true
}

// dependOnKey is needed only for a key that the plan does not write. The commit checks the others anyway.
func (p *Plan) dependOnKey(name string, key []byte) {
	dependency := p.dependencyOn(name)
	dependency.keys = append(dependency.keys, key)
}

func (p *Plan) dependencyOn(name string) *dependency {
	if p.dependencies[name] == nil {
		p.dependencies[name] = &dependency{}
	}
	return p.dependencies[name]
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

// needsCommit reports whether the plan has anything to commit.
func (p *Plan) needsCommit() bool {
	return slices.ContainsFunc(p.Tables, (*TableChange).needsCommit)
}

// addEdit adds the change of some keys of a table, which must exist. changes must ascend by key, and be safe to iterate more than once.
//
// People are shown only the changes that have an effect, and normally only those are written. A cache is also sent a value that it already
// has, because writing it renews the entry.
func (p *Plan) addEdit(name string, changes iter.Seq[fsm.Change]) *TableChange {
	table := &TableChange{
		Name:    name,
		plan:    p,
		action:  fsm.ActionEdit,
		changes: filter(changes, isEffective),
	}
	table.itemWrites = table.changes
	if p.Peek(name).Settings.IsCache() {
		table.itemWrites = filter(changes, func(change fsm.Change) bool { return change.New != nil || isEffective(change) })
	}
	p.Tables = append(p.Tables, table)
	return table
}

// addReplacement adds a change that makes a table equal to after. Nil stands for no table. It adds no dependency, so a caller
// that has derived after from the current table must do that.
func (p *Plan) addReplacement(name string, action fsm.Action, after *fsm.Table) *TableChange {
	before := p.Peek(name)
	table := &TableChange{
		Name:       name,
		Creates:    before == nil,
		Structural: true,
		plan:       p,
		action:     action,
		changes:    changesBetween(before, after),
		itemWrites: noChanges,
		after:      after,
	}
	p.Tables = append(p.Tables, table)
	return table
}

// addRules adds a change that gives a pattern table the text of after, and then writes some items. The commit depends on the current text.
func (p *Plan) addRules(name string, after *fsm.Table, itemWrites iter.Seq[fsm.Change]) *TableChange {
	table := p.addReplacement(name, fsm.ActionText, after)
	table.itemWrites = itemWrites
	p.dependOnText(name)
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
