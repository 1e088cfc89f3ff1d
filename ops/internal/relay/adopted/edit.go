package adopted

import (
	"bytes"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// An Edit is what somebody has changed in the original file of a table.
//
// Importing the file would delete every entry that was added to the table since the migration. So the two are merged as in version
// control: each is compared with the base, which is the file before the edit, and the table gets only the file's changes.
//
// A file that lacks most entries of its base was not edited but replaced, for example by the stub of a package. Nobody has asked to
// delete those entries, so such a file is treated like one without a base.
type Edit struct {
	Base *packed.Table // nil if it is unknown; the edit then only adds what the table lacks
	File *packed.Table
}

// A Merge is the result of applying an Edit to a table.
type Merge struct {
	Entries *packed.Table // the new permanent entries

	// These have keys, or the lines of a pattern table.
	Added, Changed, Deleted []string
	Conflicts               []string // were changed differently on both sides, and keep the value of the table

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

// ApplyTo merges the edit with the permanent entries of a table.
func (e Edit) ApplyTo(table *fsm.Table) Merge {
	var spared []string
	if e.replacesBase(table.Type) {
		inTable := keySet(table.Permanent(), table.Type)
		spared = slices.DeleteFunc(e.lostKeys(table.Type), func(key string) bool { return !inTable(key) })
		e.Base = nil
	}

	var m Merge
	if dict.IsPattern(table.Type) {
		m = e.mergeLines(table.Permanent())
	} else {
		m = e.mergeEntries(table.Permanent())
	}
	m.Spared = spared
	return m
}

func (e Edit) mergeEntries(table *packed.Table) Merge {
	base := e.Base
	if base == nil {
		base = new(packed.Table)
	}
	var m Merge
	entries := table.Edit()
	for change := range fsm.Diff(base, e.File) {
		key := string(change.Key)
		current, _ := table.Get(change.Key)
		switch {
		case bytes.Equal(current, change.New):
		case !bytes.Equal(current, change.Old):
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

// mergeLines merges the texts of a pattern table. Where both sides have added lines, those of the table come first, and so win.
func (e Edit) mergeLines(table *packed.Table) Merge {
	current := linesOf(table)
	base := current
	if e.Base != nil {
		base = linesOf(e.Base)
	}
	ofTable := diffOf(base, current)
	ofFile := diffOf(base, linesOf(e.File))
	if e.Base == nil {
		clear(ofFile.isDeleted)
	}

	var merged []string
	for i := range len(base) + 1 {
		merged = append(merged, joinInsertions(ofTable.insertedBefore[i], ofFile.insertedBefore[i])...)
		if i < len(base) && !ofTable.isDeleted[i] && !ofFile.isDeleted[i] {
			merged = append(merged, base[i])
		}
	}

	entries := new(packed.Table).Edit()
	for i, line := range merged {
		entries.Put(pattern.LineKey(i+1), []byte(line))
	}
	m := Merge{Entries: entries.Table()}
	for _, change := range pattern.DiffLines(current, merged) {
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

// A lineDiff has the changes of a text by the index of a line in its base.
type lineDiff struct {
	insertedBefore map[int][]string
	isDeleted      map[int]bool
}

func diffOf(base, text []string) lineDiff {
	diff := lineDiff{insertedBefore: map[int][]string{}, isDeleted: map[int]bool{}}
	isInserted := map[int]bool{}
	for _, change := range pattern.DiffLines(base, text) {
		if change.Added {
			isInserted[change.Number-1] = true
		} else {
			diff.isDeleted[change.Number-1] = true
		}
	}
	next := 0 // the index of the next line of the base that the text has too
	for i, line := range text {
		for diff.isDeleted[next] {
			next++
		}
		if isInserted[i] {
			diff.insertedBefore[next] = append(diff.insertedBefore[next], line)
		} else {
			next++
		}
	}
	return diff
}

// joinInsertions joins two insertions in the same place, unless one includes the other. It never drops single lines that both have,
// because each "if" needs its own "endif".
func joinInsertions(ofTable, ofFile []string) []string {
	switch {
	case includes(ofTable, ofFile):
		return ofTable
	case includes(ofFile, ofTable):
		return ofFile
	default:
		return slices.Concat(ofTable, ofFile)
	}
}

// includes reports whether a text has all lines of a part, in their order.
func includes(text, part []string) bool {
	for _, line := range text {
		if len(part) > 0 && line == part[0] {
			part = part[1:]
		}
	}
	return len(part) == 0
}
