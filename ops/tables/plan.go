package tables

import (
	"context"
	"iter"
	"slices"
	"time"

	"postraft/dict/budget"
	"postraft/fsm"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/internal/commit"
)

// A Plan is the effect that an operation will have if it is committed. It says for each table which keys get which items, and what
// that decision depends on. Previews, counts, checks and the commit all use the same plan.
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
	isConditional bool                        // the caller has a Precondition
	useOf         func(table string) TableUse // may be nil
	memory        *budget.Reservation         // for what only this attempt needs

	// The operation fills in the remaining fields.
	dependencies commit.Dependencies  // checks can add to them
	bases        map[string]*fsm.Base // to store, by table name
	way          fsm.Way              // the label of the change in the history, such as "import" or "undo"
	result       Result               // the commit adds the raft index
	privilege    Privilege

	// command is set only by AlterTable, whose changes are not about entries. It is committed instead of Tables, which then only describe it.
	command fsm.Body

	// revertsOthers is set only by ApplyDirectory. The plan may then overwrite the changes of others.
	revertsOthers bool

	// dropsOthers is set only by LoadSnapshot. The commit then drops every table that the snapshot lacks.
	dropsOthers bool

	// onRelease, unless nil, is called once no further attempt can follow. It drops the operation's reference to a large upload, so that the
	// memory is freed while the upload is sent.
	onRelease func()
	// afterCommit, unless nil, is called once the tables are as planned, even if there was nothing to commit.
	afterCommit func(ctx context.Context) error
}

func newPlan(node Node, attempt attemptKind) *Plan {
	return &Plan{
		node:         node,
		state:        node.FSM().State(),
		memory:       node.Memory.Sibling(),
		now:          node.Now(),
		attempt:      attempt,
		way:          fsm.WayCommand,
		dependencies: commit.Dependencies{},
		bases:        map[string]*fsm.Base{},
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
	p.dependencies.On(name).WholeTable = true
}

func (p *Plan) dependOnPermanent(name string) {
	p.dependencies.On(name).Permanent = true
}

func (p *Plan) dependOnText(name string) {
	p.dependencies.On(name).Text = true
}

// dependOnKey is needed only for a key that the plan does not write. The commit checks the others anyway. The plan keeps key.
func (p *Plan) dependOnKey(name string, key []byte) {
	dependency := p.dependencies.On(name)
	dependency.Keys = append(dependency.Keys, key)
}

// Privilege returns what the effect of the plan requires, in addition to Request.Privilege.
func (p *Plan) Privilege() Privilege {
	return p.privilege
}

// OnlyConfigures reports whether the plan only creates an empty table or changes settings, and so alters no answer of a lookup.
func (p *Plan) OnlyConfigures() bool {
	return p.command != nil && !slices.ContainsFunc(p.Tables, func(table *TableChange) bool {
		return table.After() == nil || changeset.HasAny(table.changes)
	})
}

// Way returns the label that the change gets in the history, such as "import" or "undo".
func (p *Plan) Way() fsm.Way {
	return p.way
}

// IsApply reports whether the plan takes its entries from a deployed directory.
func (p *Plan) IsApply() bool {
	return p.way == fsm.WayApply
}

// IsSnapshotRestore reports whether the change restores the tables of a snapshot file.
func (p *Plan) IsSnapshotRestore() bool {
	return p.way == fsm.WaySnapshot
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

func (p *Plan) needsCommit() bool {
	return len(p.bases) > 0 || slices.ContainsFunc(p.Tables, (*TableChange).needsCommit)
}

// tableWithKeys is Peek for a table whose keys can be written one by one: a hash table or a cidr table.
func (p *Plan) tableWithKeys(name string) (*fsm.Table, error) {
	table := p.Peek(name)
	switch {
	case table == nil:
		return nil, noTableError(name)
	case hasExpressions(table.Type):
		return nil, readOnlyError(name)
	default:
		return table, nil
	}
}
