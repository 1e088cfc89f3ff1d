package adoptedfile

import (
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/postfix/localtarget"
	"postraft/ops/tables/threeway"
)

// Changes lists the keys in which two versions of a table differ. For a pattern table, Compare lists the patterns of the rules.
type Changes struct {
	Added, Changed, Deleted []string
}

// Compare returns the changes from one version of a table to another.
func Compare(tableType string, before, after *packed.Table) Changes {
	if dict.IsPattern(tableType) {
		diff := threeway.DiffRules(tableType, pattern.Text(before.All()), pattern.Text(after.All()))
		return Changes{Added: diff.Added, Changed: diff.Changed, Deleted: diff.Deleted}
	}
	var changes Changes
	for change := range fsm.Diff(before, after) {
		switch {
		case change.Old == nil:
			changes.Added = append(changes.Added, string(change.Key))
		case change.New == nil:
			changes.Deleted = append(changes.Deleted, string(change.Key))
		default:
			changes.Changed = append(changes.Changed, string(change.Key))
		}
	}
	return changes
}

// CompareLines returns the lines that one version of a pattern table adds to another, and those that it deletes.
func CompareLines(before, after []string) Changes {
	var changes Changes
	for _, line := range pattern.DiffLines(before, after) {
		if line.Added {
			changes.Added = append(changes.Added, line.Text)
		} else {
			changes.Deleted = append(changes.Deleted, line.Text)
		}
	}
	return changes
}

// IsEmpty reports whether no key differs. The comments of a pattern table may differ nevertheless.
func (c Changes) IsEmpty() bool {
	return len(c.Added)+len(c.Changed)+len(c.Deleted) == 0
}

// keys returns all keys that differ, in order.
func (c Changes) keys() []string {
	return slices.Sorted(slices.Values(slices.Concat(c.Added, c.Changed, c.Deleted)))
}

// Counts summarizes the changes without any key.
func (c Changes) Counts() string {
	return fmt.Sprintf("%d added, %d changed, %d deleted", len(c.Added), len(c.Changed), len(c.Deleted))
}

// LocalTargets returns the added and changed keys whose new values name a command, a file or an :include: list.
func (c Changes) LocalTargets(after *packed.Table) []string {
	return slices.DeleteFunc(slices.Concat(c.Added, c.Changed), func(key string) bool {
		return !localtarget.NeedsRights(valueOf(after, key).text)
	})
}

// differingKeys returns the keys in which a table differs from any of the others, in order.
func differingKeys(table *packed.Table, others ...*packed.Table) []string {
	var keys []string
	for _, other := range others {
		for change := range fsm.Diff(other, table) {
			keys = append(keys, string(change.Key))
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// missingKeys returns the keys that before has, and after lacks.
func missingKeys(before, after *packed.Table) []string {
	return Compare(dict.TypeHash, before, after).Deleted
}

// withValuesFrom returns a table in which the given keys have the values of source. A key that source lacks is deleted.
func withValuesFrom(table, source *packed.Table, keys []string) *packed.Table {
	editor := table.Edit()
	for _, key := range keys {
		if value, exists := source.Get([]byte(key)); exists {
			editor.Put([]byte(key), value)
		} else {
			editor.Delete([]byte(key))
		}
	}
	return editor.Table()
}

// withKeysFrom is withValuesFrom for a table of any type. The keys of a pattern table are its patterns.
func withKeysFrom(tableType string, table, source *packed.Table, keys []string) *packed.Table {
	if !dict.IsPattern(tableType) || len(keys) == 0 {
		return withValuesFrom(table, source, keys)
	}
	return tableOfLines(threeway.WithRulesFrom(tableType, textOfLines(table), textOfLines(source), keys))
}

// withCommonEntries returns base with each entry that a file and a table have in common.
func withCommonEntries(base, file, table *packed.Table) *packed.Table {
	editor := base.Edit()
	for change := range fsm.Diff(base, file) {
		inFile := valueOf(file, string(change.Key))
		if inFile.exists && inFile == valueOf(table, string(change.Key)) {
			editor.Put(change.Key, change.New)
		}
	}
	return editor.Table()
}
