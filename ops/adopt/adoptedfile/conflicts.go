package adoptedfile

// A conflict is a key that the file and the raft table have changed differently. A merge keeps the value of the table, and lists only the
// key. This file finds both values, so that an operator can choose between them:
//
//	key                 in the file       in the table
//	sales@example.com   eve@example.com   bob@example.com

import (
	"postraft/dict"
	"postraft/fsm/packed"
)

// A Conflict is a key, or the pattern of a rule, that the text and the table have changed differently.
type Conflict struct {
	Key     string
	InText  *string // nil if the text lacks the key
	InTable *string // nil if the table lacks the key
}

// ConflictValues returns both values for each of the conflicts that Decide has found in the given input.
func (d Decision) ConflictValues(f MergeInput) []Conflict {
	if len(d.Conflicts) == 0 {
		return nil
	}
	var conflicts []Conflict
	if dict.IsPattern(f.TableType) {
		rules := parseRules(f.TableType, startingState(f).Base, f.Table, f.File)
		for _, rule := range rules.ConflictsOf(rules.Merge()) {
			conflicts = append(conflicts, Conflict{Key: rule.Pattern, InText: rule.Wanted, InTable: rule.Current})
		}
		return conflicts
	}
	for _, key := range d.Conflicts {
		conflicts = append(conflicts, Conflict{Key: key, InText: valueOrNil(f.File, key), InTable: valueOrNil(f.Table, key)})
	}
	return conflicts
}

func valueOrNil(entries *packed.Table, key string) *string {
	found := valueOf(entries, key)
	if !found.exists {
		return nil
	}
	return &found.text
}
