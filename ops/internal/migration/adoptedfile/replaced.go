package adoptedfile

// This file tells an edited file from one that has been replaced. The file system cannot, because editors replace files too, so the
// content decides. A wrong guess is safe in one direction only: entries that are kept can still be deleted by hand.

import (
	"iter"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm/packed"
)

// replacesBase reports whether the file lacks more than half of the keys of its base. One lost key is an ordinary edit even in a small
// table, unless it leaves the file empty.
func (e Edit) replacesBase(tableType string) bool {
	if e.Base == nil {
		return false
	}
	lost := len(e.lostKeys(tableType))
	if lost == 1 {
		return countKeys(e.File, tableType) == 0
	}
	return 2*lost > countKeys(e.Base, tableType)
}

// lostKeys returns the keys of the base that the file lacks, in the order of the base.
func (e Edit) lostKeys(tableType string) []string {
	if e.Base == nil {
		return nil
	}
	inFile := keySet(e.File, tableType)
	var lost []string
	for key := range keysOf(e.Base, tableType) {
		if !inFile(key) {
			lost = append(lost, key)
		}
	}
	return lost
}

// keysOf yields the keys of a table. Those of a pattern table are the patterns of its rules, so comments do not count.
func keysOf(entries *packed.Table, tableType string) iter.Seq[string] {
	return func(yield func(string) bool) {
		if dict.IsPattern(tableType) {
			for rule := range pattern.RuleTexts(tableType, pattern.Text(entries.All())) {
				if !yield(rule.Pattern) {
					return
				}
			}
			return
		}
		for key := range entries.All() {
			if !yield(string(key)) {
				return
			}
		}
	}
}

// keySet returns a function that reports whether a table has a key.
func keySet(entries *packed.Table, tableType string) func(key string) bool {
	if !dict.IsPattern(tableType) {
		return func(key string) bool {
			_, exists := entries.Get([]byte(key))
			return exists
		}
	}
	patterns := map[string]bool{}
	for key := range keysOf(entries, tableType) {
		patterns[key] = true
	}
	return func(key string) bool { return patterns[key] }
}

func countKeys(entries *packed.Table, tableType string) int {
	count := 0
	for range keysOf(entries, tableType) {
		count++
	}
	return count
}
