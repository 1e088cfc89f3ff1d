package adoptedfile

// People still edit a migrated file, while others change its table, so copying the file over the table would lose data. Decide makes a
// three-way merge instead, as git does:
//
//	key       merge base   file   table   merged table
//	info@     ann          ann    bob     bob            only the table has changed
//	press@    -            eve    -       eve            only the file has changed
//	sales@    ann          eve    bob     bob            both have changed, which is reported as a conflict
//
// The table wins every conflict. It also stays as it is if nobody maintains the file, or if the file has become empty.

import (
	"postraft/dict"
	"postraft/fsm/packed"
)

// A MergeInput has the three sides of a merge, and what else is known about the file.
type MergeInput struct {
	MergeState
	File      *packed.Table // the entries that the file has now
	Table     *packed.Table // the entries that the table has now, without temporary ones
	TableType string        // Postfix's name for the type, such as hash or cidr

	IsRecreated bool // the file was deleted, and a different one was created in its place
	IsRebuilt   bool // somebody has run Postfix's postmap(1) on the file since the migration, and so expects it to take effect
	IsRepair    bool // an operator has asked for this merge with --repair, and reviews it; other merges may run unattended
}

// A MergeState is what one merge leaves for the next. Before the first merge, it describes the migration. A nil table counts as empty.
type MergeState struct {
	Base           *packed.Table // the merge base: the entries that the table has got from the file so far
	PreviousFile   *packed.Table // the entries that the file had; they differ from Base if some of them have not reached the table
	IsPartlyMerged bool          // somebody has edited the file, and the merge has left some keys for an operator to resolve
}

// withPreviousFile returns the state that remembers a text without merging it. Its differences from the merge base are no new edits from
// then on: the agent only warns of them, until an operator runs a repair.
func (s MergeState) withPreviousFile(text *packed.Table) MergeState {
	isEdited := text.Digest() != s.PreviousFile.Digest()
	differsFromBase := text.Digest() != s.Base.Digest()
	return MergeState{
		Base:           s.Base,
		PreviousFile:   text,
		IsPartlyMerged: differsFromBase && (isEdited || s.IsPartlyMerged),
	}
}

// A Decision is the result of a merge. Decide only computes it, and the caller writes the table and the state.
type Decision struct {
	Entries *packed.Table // the merged table

	// Conflicts are the keys that the file and the table have changed differently. The table keeps its values.
	Conflicts []string

	// DormantEdits are the keys that were edited in the file earlier, but have never taken effect, for example because postmap was
	// forgotten before the migration. Such an edit may be years old, so only a repair merges it.
	DormantEdits []string

	// Skipped are the keys that the file was not allowed to change or delete, because it seems to be the wrong file.
	Skipped []string

	IsEmptied bool // the file has lost all its entries, and the table keeps them

	StateAfterMerge   MergeState // to be saved once the table has got Entries
	StateWithoutMerge MergeState // to be saved if the table stays as it is
}

// Decide merges a file into its table. It has no side effects.
func Decide(f MergeInput) Decision {
	f.MergeState = startingState(f)
	switch {
	case !f.isFileMaintained():
		return keepTable(f.Table, f.MergeState) // Not even a repair merges an abandoned file, because every upgrade runs a repair.
	case keysOf(f.TableType, f.File).Len() == 0:
		return decideEmptyFile(f)
	case dict.IsPattern(f.TableType): // The entries are ordered rules, as in a cidr or regexp table.
		return decideRules(f)
	default:
		return decideKeys(f)
	}
}

// startingState returns the state from which a merge starts. Neither of its tables is nil.
func startingState(f MergeInput) MergeState {
	state := f.MergeState
	if state.Base == nil {
		state.Base = new(packed.Table)
	}
	if state.PreviousFile == nil {
		state.PreviousFile = new(packed.Table)
	}
	if !dict.IsPattern(f.TableType) {
		// An entry that an earlier merge has left out counts as merged once somebody has put it into the table by hand.
		state.Base = withCommonEntries(state.Base, state.PreviousFile, f.Table)
	}
	return state
}

// isFileMaintained reports whether somebody has shown that they still expect the file to take effect.
func (f MergeInput) isFileMaintained() bool {
	return f.isFileEdited() || f.IsPartlyMerged || f.IsRebuilt
}

func (f MergeInput) isFileEdited() bool {
	return f.PreviousFile == nil || f.File.Digest() != f.PreviousFile.Digest()
}

// decideEmptyFile never deletes anything, because an empty file may only be a placeholder, as after the reinstallation of a package.
func decideEmptyFile(f MergeInput) Decision {
	stillInTable := keysDeletedOnlyFromFile(f)
	if len(stillInTable) == 0 && !f.IsRecreated {
		return keepTable(f.Table, fullyMerged(f.File)) // The entries were deleted from the table too, so the file is empty on purpose.
	}

	// The state must not advance. With an empty base, every line would count as new when the real file returns.
	decision := keepTable(f.Table, f.MergeState)
	decision.Skipped = stillInTable
	decision.IsEmptied = true
	return decision
}

// keepTable returns the decision to merge nothing, and to save the given state.
func keepTable(table *packed.Table, state MergeState) Decision {
	return Decision{Entries: table, StateAfterMerge: state, StateWithoutMerge: state}
}

// fullyMerged returns the state of a file that has nothing left to merge.
func fullyMerged(file *packed.Table) MergeState {
	return MergeState{Base: file, PreviousFile: file}
}
