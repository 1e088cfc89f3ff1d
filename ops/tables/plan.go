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

	// The plan is made from these fields, which operations only read.
	node          Node
	state         *fsm.State
	now           time.Time
	attempt       attemptKind
	isConditional bool // the caller has a Precondition

	// The operation fills in the remaining fields.
	dependencies map[string]*dependency // by table name; checks and the commit can add to them
	way          fsm.Way                // the label of the change in the history, such as "import" or "undo"
	result       Result                 // the commit adds the raft index
	hooks        commitHooks

	// command is set only by AlterTable, whose changes are not about entries. It is committed instead of Tables, which then only describe it.
	command fsm.Body

	// dropsOthers is set only by LoadSnapshot. The commit then drops every table that the snapshot lacks.
	dropsOthers bool
}

// commitHooks let an operation take part in the commit. Either may be nil.
type commitHooks struct {
	// releaseEntries is called once no further attempt can follow. It drops the operation's reference to a large upload, so that the memory
	// is freed while the upload is sent.
	releaseEntries func()

	// afterCommit is called once the tables are as planned, even if there was nothing to commit.
	afterCommit func(ctx context.Context) error
}

// A dependency says which parts of one table must be unchanged at the commit.
type dependency struct {
	wholeTable bool     // everything, including whether the table exists; the other fields then do not matter
	permanent  bool     // all permanent values
	text       bool     // the imported rules of a pattern table; a network that "put" or "ban" has added is a key instead
	keys       [][]byte // the items of these keys
}

func newPlan(node Node, attempt attemptKind) *Plan {
	return &Plan{
		node:         node,
		state:        node.FSM().State(),
		now:          node.Now(),
		attempt:      attempt,
		way:          fsm.WayCommand,
		dependencies: map[string]*dependency{},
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

// dependOnKey is needed only for a key that the plan does not write. The commit checks the others anyway. The plan keeps key.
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
