package fsm

import (
	"errors"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/fsm/internal/table"
	"postraft/fsm/packed"
)

// maxEditHistory is how many bytes of history the edits of one command may take as single changes. Larger edits replace whole
// tables, so that they do not push the changes of others out of the history. All nodes must use the same number.
const maxEditHistory = 8 << 20

// An Action says what a Commit does with the staged entries of a table.
type Action string

// The actions. After each, the keys in the table's part of items get exactly those items.
const (
	// ActionEdit deletes and writes the staged keys. That ends their temporary values.
	ActionEdit Action = ""

	// ActionImport makes the staged entries the permanent ones; see Table.Reimported. It creates the table if necessary.
	ActionImport Action = "import"

	// ActionMerge is ActionImport that keeps the permanent entries which the stage lacks. The table must exist.
	ActionMerge Action = "merge"

	// ActionText replaces the text of a pattern table, and keeps all its single networks.
	ActionText Action = "text"

	// ActionRestore replaces or creates the table, with the staged type and settings.
	ActionRestore Action = "restore"

	// ActionDrop removes the table. Its staged parts are empty.
	ActionDrop Action = "drop"
)

// UnmarshalText implements encoding.TextUnmarshaler. An unknown action makes the command unreadable, because a newer node applies it.
func (a *Action) UnmarshalText(text []byte) error {
	*a = Action(text)
	if !slices.Contains([]Action{ActionEdit, ActionImport, ActionMerge, ActionText, ActionRestore, ActionDrop}, *a) {
		return fmt.Errorf("unknown action %q", text)
	}
	return nil
}

// A Commit changes several tables atomically, on conditions that are as narrow as what its sender has read.
//
// The sender first stages these parts for each table, in this order:
//
//	conditions   key -> the Condition that its item must meet
//	removed      the keys to delete
//	entries      key -> value, for the Action; this part has the type and the settings of the table
//	items        key -> encoded dict.Item, for the keys with notes or expiries; optional, and marked by TypeItems
//
// If a condition does not hold, the status is Conflict and Result.Text names it. After a failure the stage is kept.
type Commit struct {
	ID ID

	// Tables has the details of the staged tables, by name. A table that is not listed is edited.
	Tables map[string]TableCommit `json:",omitempty"`
}

// A TableCommit is the part of a Commit for one table.
type TableCommit struct {
	Action Action `json:",omitzero"`

	// These are the signatures that the table must have, unless they are empty.
	IfPermanent string `json:",omitzero"` // see Table.PermanentSignature
	IfText      string `json:",omitzero"` // see Table.TextSignature
	IfBase      string `json:",omitzero"` // see Base.Signature

	// CheckedVersion is the version for which the sender of an ActionImport has checked max-removal. For any other version the check is
	// repeated. Nil means that there is no check.
	CheckedVersion *uint64 `json:",omitempty"`
}

// A StageEdit is a Commit that only edits. It has a lower command level.
type StageEdit struct{ ID ID }

func (c *StageEdit) apply(b *batch) Result {
	return (&Commit{ID: c.ID}).applyStage(b)
}

// A tableUpdate is a TableCommit with its part of the stage.
type tableUpdate struct {
	TableCommit
	name       string
	staged     stagedTable // the part with the entries
	conditions *packed.Table
	edit       table.KeyEdit
}

func (c *Commit) apply(b *batch) Result {
	// From now on the data directory needs the format of this level. A StageEdit does not raise the format.
	b.f.noteLevel(commitLevel)
	return c.applyStage(b)
}

// applyStage checks all tables before it changes any, which makes the command atomic.
func (c *Commit) applyStage(b *batch) Result {
	stage := b.f.stages[c.ID]
	if stage == nil {
		return Result{Status: NoStage}
	}
	updates, err := c.updatesIn(stage)
	if err != nil {
		return refused(err)
	}
	for _, update := range updates {
		if result := update.check(b.table(update.name)); result.Status != Applied {
			return result
		}
	}

	// Nothing below can fail.
	delete(b.f.stages, c.ID)
	b.withStagedBases(stage, func() { b.applyUpdates(updates) })
	return Result{Status: Applied}
}

// applyUpdates carries out updates that have passed their checks.
func (b *batch) applyUpdates(updates []tableUpdate) {
	var effective []tableUpdate
	var editHistory int64
	for _, update := range updates {
		if update.Action == ActionEdit {
			size := historySize(update.edit, b.table(update.name), maxEditHistory)
			if size == 0 {
				continue
			}
			editHistory += size
		}
		effective = append(effective, update)
	}

	// Each history record says how many tables its command has changed, so that an undo can tell whether it has them all.
	b.together = uint32(len(effective))
	for _, update := range effective {
		switch {
		case update.Action == ActionDrop:
			b.replace(update.name, b.table(update.name), nil)
		case update.Action != ActionEdit:
			b.install(update.Action, update.staged, update.edit.Items)
		case editHistory > maxEditHistory:
			b.editAsWhole(update.name, update.edit)
		default:
			b.editKeys(update.name, update.edit)
		}
	}
}

// updatesIn groups the parts of a stage by table.
func (c *Commit) updatesIn(stage *stage) ([]tableUpdate, error) {
	const partsPerTable = 3
	parts, items := stage.split()
	if len(parts)%partsPerTable != 0 {
		return nil, errors.New("the stage does not hold changes of entries")
	}
	var updates []tableUpdate
	for group := range slices.Chunk(parts, partsPerTable) {
		conditions, removed, entries := group[0], group[1], group[2]
		name := conditions.name
		updates = append(updates, tableUpdate{
			TableCommit: c.Tables[name],
			name:        name,
			staged:      entries,
			conditions:  conditions.blocks.Table(),
			edit: table.KeyEdit{
				Removed: removed.blocks.Table(),
				Written: entries.blocks.Table(),
				Items:   items[name],
				Scope:   table.WholeItem,
			},
		})
	}
	return updates, nil
}

// check returns why a table cannot be updated, or the status Applied. A missing table is nil, and has neither signatures nor items.
func (u tableUpdate) check(t *Table) Result {
	name := u.name
	permanentDiffers := u.IfPermanent != "" && u.IfPermanent != t.PermanentSignature()
	textDiffers := u.IfText != "" && u.IfText != t.TextSignature()
	baseDiffers := u.IfBase != "" && u.IfBase != t.Base().Signature()
	if permanentDiffers || textDiffers || baseDiffers {
		return Result{Status: Conflict, Text: "table " + name}
	}
	if result := u.checkAction(t); result.Status != Applied {
		return result
	}
	for key, condition := range u.conditions.All() {
		if !Condition(condition).Holds(t.Item(key)) {
			return Result{Status: Conflict, Text: fmt.Sprintf("table %s, key %q", name, key)}
		}
	}
	return Result{Status: Applied}
}

// checkAction returns why the action and the staged items do not suit a table, or the status Applied.
func (u tableUpdate) checkAction(t *Table) Result {
	mayCreate := u.Action == ActionRestore || u.Action == ActionImport
	if t == nil && !mayCreate {
		return noTable(u.name)
	}
	if u.Action == ActionDrop {
		return Result{Status: Applied}
	}
	if result := u.checkType(t); result.Status != Applied {
		return result
	}

	typ := u.staged.typ
	if u.Action == ActionEdit {
		typ = t.Type
	}
	if err := table.CheckItems(typ, u.edit.Items); err != nil {
		return refused(err)
	}
	return checkRemoval(t, u.staged, u.CheckedVersion)
}

// checkType returns why the type of a table does not allow the action, or the status Applied.
func (u tableUpdate) checkType(t *Table) Result {
	switch {
	case t == nil, u.Action == ActionRestore:
		// The stage decides the type.
	case u.Action == ActionEdit:
		editsNetworks := t.Type == dict.TypeCIDR && u.edit.Items != nil && u.edit.Items.Len() == u.edit.Len()
		if t.Type != dict.TypeHash && !editsNetworks {
			return refused(fmt.Errorf("table %s holds rules, which only an import changes", u.name))
		}
	case t.Type != u.staged.typ, u.Action == ActionText && !dict.IsPattern(t.Type):
		return alreadyExists(u.name, t)
	}
	return Result{Status: Applied}
}

// checkRemoval applies max-removal to an import, unless its sender has checked this version of the table or asks for no check.
func checkRemoval(t *Table, staged stagedTable, checkedVersion *uint64) Result {
	if t == nil || checkedVersion == nil || t.Version == *checkedVersion {
		return Result{Status: Applied}
	}
	excess := t.Settings.TooMuchRemoved(t.CountRemoved(staged.blocks.Table()))
	if excess != "" {
		return Result{Status: TooMuch, Text: excess}
	}
	return Result{Status: Applied}
}

// install gives a table the staged entries as a whole, and then the staged items, which may be nil.
func (b *batch) install(action Action, staged stagedTable, items *packed.Table) {
	previous := b.table(staged.name)
	entries := staged.blocks.Table()
	var next *Table
	switch {
	case previous == nil || action == ActionRestore:
		next = table.New(entries, staged.typ, 0, staged.settings)
	case action == ActionText:
		next = previous.WithText(entries)
	case action == ActionMerge:
		next = previous.DraftMerge(entries)
	default:
		next = previous.Reimported(entries)
	}
	next = table.ReplaceItems(next, items)
	next.Version = b.index
	b.replace(staged.name, previous, next)
}
