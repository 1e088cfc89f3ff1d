package filemerge

import (
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/tables/threeway"
)

// Changes lists the keys in which two versions of a table differ. For a pattern table, Compare lists the patterns of the rules.
type Changes struct {
	Added, Changed, Deleted []string
}

// Compare returns the changes from one version of a table to another.
func Compare(tableType string, before, after *packed.Table) Changes {
	if dict.IsPattern(tableType) {
		diff := threeway.DiffRules(tableType, textOf(before), textOf(after))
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

// Keys returns all keys that differ, in order.
func (c Changes) Keys() []string {
	keys := slices.Concat(c.Added, c.Changed, c.Deleted)
	slices.Sort(keys)
	return slices.Compact(keys)
}

// Counts summarizes the changes without any key.
func (c Changes) Counts() string {
	return fmt.Sprintf("%d added, %d changed, %d deleted", len(c.Added), len(c.Changed), len(c.Deleted))
}

// Abridged returns the changes as the API reports them, with a limited number of keys.
func (c Changes) Abridged() api.KeyChanges {
	return api.KeyChanges{
		Added:        firstKeys(c.Added),
		Changed:      firstKeys(c.Changed),
		Deleted:      firstKeys(c.Deleted),
		AddedCount:   len(c.Added),
		ChangedCount: len(c.Changed),
		DeletedCount: len(c.Deleted),
	}
}

// firstKeys returns a copy, so that a long list can be freed.
func firstKeys(keys []string) []string {
	return slices.Clone(keys[:min(len(keys), api.MaxListedKeys)])
}
