package adoptedfile

import (
	"cmp"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/internal/postfix/localtarget"
	"postraft/ops/internal/threeway"
)

// An Edit is what somebody has changed in the original file of a table.
//
// Importing the file would delete every entry that was added to the table since the migration. So the two are merged as in version
// control: each is compared with the base, which is the file before the edit, and the table gets only the file's changes.
//
// A file that lacks most entries of its base was not edited but replaced, for example by the stub of a package. Nobody has asked to
// delete or change entries, so the table gets only the additions of such a file.
type Edit struct {
	Base *packed.Table // nil if it is unknown; the edit then only adds what the table lacks
	File *packed.Table

	IsReplacement bool // the file is known to have been replaced, whatever its entries are
}

// A Merge is the result of applying an Edit to a table.
type Merge struct {
	Entries *packed.Table // the new permanent entries

	// These have keys, or the lines of a pattern table.
	Added, Changed, Deleted []string
	Conflicts               []string // keys or patterns that were changed differently on both sides, and keep the value of the table

	// Spared has the keys or patterns that a replaced file lacks, and that the table keeps.
	Spared []string
}

// IsEmpty reports whether the table already has the whole edit.
func (m Merge) IsEmpty() bool {
	return len(m.Added)+len(m.Changed)+len(m.Deleted)+len(m.Conflicts)+len(m.Spared) == 0
}

// Counts summarizes the merge without any key.
func (m Merge) Counts() string {
	text := fmt.Sprintf("%d added, %d changed, %d deleted", len(m.Added), len(m.Changed), len(m.Deleted))
	if len(m.Conflicts) > 0 {
		text += fmt.Sprintf(", %d in conflict", len(m.Conflicts))
	}
	if len(m.Spared) > 0 {
		text += fmt.Sprintf(", %d kept although the file lacks them", len(m.Spared))
	}
	return text
}

// LocalTargets returns the added and changed keys whose values name a command, a file or an :include: list.
func (m Merge) LocalTargets() []string {
	return slices.DeleteFunc(slices.Concat(m.Added, m.Changed), func(key string) bool {
		value, _ := m.Entries.Get([]byte(key))
		return !localtarget.NeedsRights(string(value))
	})
}

// ApplyTo merges the edit with the permanent entries of a table.
func (e Edit) ApplyTo(table *fsm.Table) Merge {
	merged := e.mergeInto(table)
	if !e.IsReplacement && !e.replacesBase(table.Type) {
		return merged
	}

	// Without a base, a merge can only add. The first merge has already left out what was deleted from the table since the base.
	additions := Edit{File: merged.Entries}.mergeInto(table)
	inFile := keySet(e.File, table.Type)
	for _, key := range merged.Conflicts {
		if inFile(key) {
			additions.Conflicts = append(additions.Conflicts, key)
		}
	}
	inTable := keySet(table.Permanent(), table.Type)
	for _, key := range e.lostKeys(table.Type) {
		if inTable(key) {
			additions.Spared = append(additions.Spared, key)
		}
	}
	return additions
}

// LeavesNoEntries reports whether the file has no entries or rules at all. It may still have comments.
func (e Edit) LeavesNoEntries(tableType string) bool {
	return countKeys(e.File, tableType) == 0
}

// mergeInto is the three-way merge, without the exception for a replaced file.
func (e Edit) mergeInto(table *fsm.Table) Merge {
	e.Base = cmp.Or(e.Base, new(packed.Table))
	if dict.IsPattern(table.Type) {
		return e.mergeRules(table.Type, table.Permanent())
	}
	return e.mergeEntries(table.Permanent())
}

func (e Edit) mergeEntries(table *packed.Table) Merge {
	var m Merge
	entries := table.Edit()
	for change := range fsm.Diff(e.Base, e.File) {
		key := string(change.Key)
		current, _ := table.Get(change.Key)
		verdict := threeway.CompareValues(change.Old, current, change.New)
		switch {
		case verdict.Theirs && !verdict.Overwrites:
			// The table already has this change.
		case verdict.Conflicts():
			m.Conflicts = append(m.Conflicts, key)
		case change.New == nil:
			entries.Delete(change.Key)
			m.Deleted = append(m.Deleted, key)
		case change.Old == nil:
			entries.Put(change.Key, change.New)
			m.Added = append(m.Added, key)
		default:
			entries.Put(change.Key, change.New)
			m.Changed = append(m.Changed, key)
		}
	}
	m.Entries = entries.Table()
	return m
}

// mergeRules merges the texts of a pattern table. Where both sides have added rules, those of the table come first, and so win.
func (e Edit) mergeRules(tableType string, table *packed.Table) Merge {
	merged := threeway.NewRules(tableType, pattern.Text(e.Base.All()), pattern.Text(table.All()), pattern.Text(e.File.All())).Merge()
	entries := new(packed.Table).Edit()
	for key, line := range pattern.Entries(merged.Text) {
		entries.Put(key, line)
	}
	m := Merge{Entries: entries.Table(), Conflicts: merged.Conflicts}
	for _, change := range pattern.DiffLines(linesOf(table), linesOf(m.Entries)) {
		if change.Added {
			m.Added = append(m.Added, change.Text)
		} else {
			m.Deleted = append(m.Deleted, change.Text)
		}
	}
	return m
}

func linesOf(table *packed.Table) []string {
	var lines []string
	for _, line := range table.All() {
		lines = append(lines, string(line))
	}
	return lines
}
