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

// The actions. After each, the keys in the table's part of TypeItems get exactly those items.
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
// The stage has three parts for each table: the Condition of some keys, the keys to delete, and the entries. It may also have a part
// of TypeItems. If a condition does not hold, the status is Conflict and Result.Text names it. After a failure the stage is kept.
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

	// CheckedVersion applies to ActionImport, and has the meaning that it has in a StageCommit.
	CheckedVersion *uint64 `json:",omitempty"`
}

// A StageEdit is a Commit that only edits. Earlier releases can apply it too.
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
	b.f.commitUsed.Store(true)
	return c.applyStage(b)
}

func (c *Commit) applyStage(b *batch) Result {
	stage := b.f.stages[c.ID]
	if stage == nil {
		return Result{Status: NoStage}
	}
	updates, err := c.updatesIn(stage)
	if err != nil {
		return refused(err)
	}

	var effective []tableUpdate
	var historyBytes int64
	for _, update := range updates {
		t := b.table(update.staged.name)
		if result := update.check(t); result.Status != Applied {
			return result
		}
		if update.Action == ActionEdit {
			size := recordBytes(update.edit, t)
			if size == 0 {
				continue
			}
			historyBytes += size
		}
		effective = append(effective, update)
	}

	delete(b.f.stages, c.ID)
	b.together = uint32(len(effective))
	for _, update := range effective {
		switch {
		case update.Action == ActionDrop:
			b.replace(update.name, b.table(update.name), nil)
		case update.Action != ActionEdit:
			b.install(update.Action, update.staged, update.edit.Items)
		case historyBytes > maxEditHistory:
			b.editAsWhole(update.name, update.edit)
		default:
			b.editKeys(update.name, update.edit)
		}
	}
	return Result{}
}

// updatesIn groups the parts of a stage by table.
func (c *Commit) updatesIn(stage *stage) ([]tableUpdate, error) {
	const partsPerTable = 3
	parts, items := stage.split()
	if len(parts)%partsPerTable != 0 {
		return nil, errors.New("the stage does not hold changes of entries")
	}
	var updates []tableUpdate
	for part := range slices.Chunk(parts, partsPerTable) {
		name := part[0].name
		updates = append(updates, tableUpdate{
			TableCommit: c.Tables[name],
			name:        name,
			staged:      part[2],
			conditions:  part[0].blocks.Table(),
			edit: table.KeyEdit{
				Removed: part[1].blocks.Table(),
				Written: part[2].blocks.Table(),
				Items:   items[name],
				Scope:   table.WholeItem,
			},
		})
	}
	return updates, nil
}

// check returns why a table, which is nil if it does not exist, cannot be updated. The status is Applied if it can.
func (u tableUpdate) check(t *Table) Result {
	name := u.name
	if u.IfPermanent != "" && u.IfPermanent != t.PermanentSignature() || u.IfText != "" && u.IfText != t.TextSignature() {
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
	return Result{}
}

// checkAction returns why the action and the staged items do not suit a table. The status is Applied if they do.
func (u tableUpdate) checkAction(t *Table) Result {
	name := u.name
	typ := u.staged.typ
	switch {
	case u.Action == ActionRestore, u.Action == ActionImport && t == nil:
		// The stage decides the type.
	case t == nil:
		return noTable(name)
	case u.Action == ActionDrop:
		return Result{}
	case u.Action == ActionEdit:
		typ = t.Type
		editsOnlyItems := u.edit.Items != nil && u.edit.Items.Len() == u.edit.Len()
		if typ != dict.TypeHash && !(typ == dict.TypeCIDR && editsOnlyItems) {
			return refused(fmt.Errorf("table %s holds rules, which only an import changes", name))
		}
	case t.Type != typ, u.Action == ActionText && !dict.IsPattern(typ):
		return exists(name, t)
	}
	if err := table.CheckItems(typ, u.edit.Items); err != nil {
		return refused(err)
	}
	return checkRemoval(t, u.staged, u.CheckedVersion)
}

// checkRemoval applies max-removal to an import, unless its sender has checked this version of the table or asks for no check.
func checkRemoval(t *Table, staged stagedTable, checkedVersion *uint64) Result {
	if t == nil || checkedVersion == nil || t.Version == *checkedVersion {
		return Result{}
	}
	excess := t.Settings.TooMuchRemoved(t.CountRemoved(staged.blocks.Table()))
	if excess != "" {
		return Result{Status: TooMuch, Text: excess}
	}
	return Result{}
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
