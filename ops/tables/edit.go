package tables

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"

	"postraft/cluster"
	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// MaxEdits limits the entries of one atomic change, because all other writes wait while the state
// machine applies it.
const MaxEdits = 100_000

var errTooManyEdits = fmt.Errorf("%w: at most %d entries can change atomically; import the tables instead",
	dict.ErrBadSource, MaxEdits)

// An Edit is the change of one entry.
type Edit struct {
	Table string
	Key   []byte // already folded
	Value []byte // nil deletes the entry, if there is one
	If    fsm.Condition
	Details

	// item, if not nil, is what the key gets instead of Value. It has been computed from the item that If requires.
	item *dict.Item
}

// exactEdit returns the edit that makes a change if the key still has the old item.
func exactEdit(table string, change fsm.Change) Edit {
	edit := Edit{Table: table, Key: bytes.Clone(change.Key), Value: change.New, If: fsm.IfValue(change.Old)}
	// A change between plain items also works in a cluster with older nodes.
	if change.Items != nil {
		edit.If = fsm.IfItem(change.Items.Old)
		edit.item = &change.Items.New
	}
	return edit
}

// changeIn returns what the edit does to a table, which may be nil. The edit must not have Details.
func (e Edit) changeIn(table *fsm.Table) fsm.Change {
	current := table.Item(e.Key)
	if e.item != nil {
		return fsm.NewChange(e.Key, current, *e.item)
	}
	return fsm.NewChange(e.Key, current, current.Put(e.Value))
}

// EditEntries is the Operation that changes entries of several hash tables atomically. If the
// condition of an edit does not hold, it fails with an ErrChanged that names the entry.
type EditEntries struct {
	Edits []Edit
}

// Targets implements Operation. It returns one Target for each edit, in the same order.
func (op *EditEntries) Targets() []Target {
	targets := make([]Target, len(op.Edits))
	for i, edit := range op.Edits {
		targets[i] = Target{Table: edit.Table, Key: append([]byte{}, edit.Key...)}
	}
	return targets
}

func (op *EditEntries) validate() error {
	if len(op.Edits) > MaxEdits {
		return errTooManyEdits
	}
	for _, edit := range op.Edits {
		err := dict.CheckTableName(edit.Table)
		if err == nil {
			err = dict.CheckEntry(edit.Key, edit.Value)
		}
		if err == nil {
			err = edit.check(edit.Key, edit.Value)
		}
		if err != nil {
			return fmt.Errorf("table %s, key %.200q: %w", edit.Table, edit.Key, err)
		}
	}
	for _, edits := range groupEdits(op.Edits) {
		for i := 1; i < len(edits); i++ {
			if bytes.Equal(edits[i-1].Key, edits[i].Key) {
				return fmt.Errorf("table %s, key %q: %w: a batch can change an entry only once",
					edits[i].Table, edits[i].Key, dict.ErrBadSource)
			}
		}
	}
	return nil
}

func (op *EditEntries) plan(ctx context.Context, n Node, attempt int) (*Plan, error) {
	// The state machine evaluates the conditions, so the first attempt needs no barrier.
	if attempt > 1 {
		if err := n.Barrier(ctx); err != nil {
			return nil, err
		}
	}
	plan := newPlan(n.FSM().State())
	plan.mayBeStale = attempt == 1
	if slices.ContainsFunc(op.Edits, func(edit Edit) bool { return !edit.IsZero() }) {
		return op.planDetails(n, plan)
	}
	groups := plan.addEdits(op.Edits)

	plan.commit = func(ctx context.Context) error {
		result, err := n.commitEdits(ctx, plan, groups)
		if result.Status == fsm.Conflict {
			return fmt.Errorf("%s: %w", result.Text, ErrChanged)
		}
		return err
	}
	return plan, nil
}

// planDetails plans edits of which some have Details. Their items are computed here, so a conflict in the state machine calls for
// another attempt. That attempt finds out whether one of the caller's own conditions has failed.
func (op *EditEntries) planDetails(n Node, plan *Plan) (*Plan, error) {
	edits := slices.Clone(op.Edits)
	for i, edit := range edits {
		table := plan.Peek(edit.Table)
		current := table.Item(edit.Key)
		var err error
		switch {
		case table == nil:
			err = noTableError(edit.Table)
		case dict.IsPattern(table.Type):
			err = readOnlyError(edit.Table)
		case !edit.If.Holds(current):
			err = fmt.Errorf("table %s, key %q: %w", edit.Table, edit.Key, ErrChanged)
		case !edit.IsZero():
			edits[i] = exactEdit(edit.Table, fsm.NewChange(edit.Key, current, edit.apply(current, edit.Value)))
		}
		if err != nil && plan.mayBeStale {
			return nil, fsm.ErrConflict
		}
		if err != nil {
			return nil, err
		}
	}
	n.planEdits(plan, edits)
	return plan, nil
}

// planEdits adds edits whose conditions come from the plan's own tables. If one of them fails, the plan is outdated.
func (n Node) planEdits(plan *Plan, edits []Edit) {
	groups := plan.addEdits(edits)
	plan.commit = func(ctx context.Context) error {
		_, err := n.commitEdits(ctx, plan, groups)
		return err
	}
}

// groupEdits returns the edits of each table, ordered by table and key.
func groupEdits(edits []Edit) [][]Edit {
	byTable := map[string][]Edit{}
	for _, edit := range edits {
		byTable[edit.Table] = append(byTable[edit.Table], edit)
	}
	var groups [][]Edit
	for _, table := range slices.Sorted(maps.Keys(byTable)) {
		group := byTable[table]
		slices.SortFunc(group, func(a, b Edit) int { return bytes.Compare(a.Key, b.Key) })
		groups = append(groups, group)
	}
	return groups
}

// addEdits adds the tables that the edits change to the plan, and returns groupEdits(edits).
func (p *Plan) addEdits(edits []Edit) [][]Edit {
	groups := groupEdits(edits)
	for _, group := range groups {
		name := group[0].Table
		table, _ := p.state.Table(name)
		p.addTable(name, func(yield func(fsm.Change) bool) {
			for _, edit := range group {
				if !yield(edit.changeIn(table)) {
					return
				}
			}
		})
	}
	return groups
}

// commitEdits commits grouped edits as one fsm.StageEdit. The error is fsm.ErrConflict if the
// condition of an edit does not hold or a pinned table has changed.
func (n Node) commitEdits(ctx context.Context, plan *Plan, groups [][]Edit) (fsm.Result, error) {
	change := stagedChange{way: fsm.WayCommand, pinned: plan.pinned}
	for _, group := range groups {
		change.loads = append(change.loads, editLoads(group)...)
	}
	var commit fsm.StageEdit
	rand.Read(commit.ID[:])

	result, err := n.sendStage(ctx, commit.ID, change, &commit)
	if errors.Is(err, cluster.ErrRefused) && !errors.Is(err, ErrUpgradeNeeded) {
		// A leader of version 1.0 only reports that it cannot decode the command.
		return result, &Refusal{
			Reason: ErrUpgradeNeeded,
			Text:   fmt.Sprintf("%v; to change several entries atomically, upgrade all relays", err),
		}
	}
	if err != nil {
		return result, err
	}
	plan.result.Index = result.Index
	return result, nil
}

// editLoads returns the three loads that fsm.StageEdit expects for the sorted edits of one table:
// the conditions, the keys to delete, and the entries to write. The last one also has the items.
func editLoads(edits []Edit) []load {
	conditions := (&packed.Table{}).Edit()
	deletes := (&packed.Table{}).Edit()
	updates := (&packed.Table{}).Edit()
	items := (&packed.Table{}).Edit()
	for _, edit := range edits {
		if edit.If != "" {
			conditions.Put(edit.Key, []byte(edit.If))
		}
		switch {
		case edit.item != nil:
			items.Put(edit.Key, edit.item.Encode())
		case edit.Value == nil:
			deletes.Put(edit.Key, nil)
		default:
			updates.Put(edit.Key, edit.Value)
		}
	}

	var loads []load
	for _, editor := range []*packed.Editor{conditions, deletes, updates} {
		loads = append(loads, load{name: edits[0].Table, typ: dict.TypeHash, table: editor.Table()})
	}
	if items.Len() > 0 {
		loads[len(loads)-1].items = items.Table()
	}
	return loads
}
