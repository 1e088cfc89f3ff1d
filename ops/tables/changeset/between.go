package changeset

import (
	"bytes"
	"iter"
	"slices"
	"sync"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// Between yields the difference between two versions of a table, as people know it. Either may be nil.
//
// The keys of a pattern table are line numbers, so one inserted rule would change all later keys. Its text is therefore compared as
// diff(1) does it.
func Between(before, after *fsm.Table) iter.Seq[fsm.Change] {
	haveRules := before != nil && after != nil && dict.IsPattern(before.Type) && dict.IsPattern(after.Type)
	if !haveRules || before.Digest() == after.Digest() {
		return fsm.DiffItems(before, after)
	}
	changes := sync.OnceValue(func() []fsm.Change {
		return append(lineChanges(before.Permanent(), after.Permanent()), temporaryChanges(before, after)...)
	})
	return func(yield func(fsm.Change) bool) {
		slices.Values(changes())(yield)
	}
}

// lineChanges returns the lines that differ between two texts. A line that takes the place of a removed one is one change. The key is
// the number of the line in the new text, or for a removed line in the old one.
func lineChanges(before, after *packed.Table) []fsm.Change {
	var changes []fsm.Change
	var replaceable []int // positions in changes of the lines that were just removed, at the place where the next line would be added
	shift := 0            // lines added so far, minus lines removed
	place := 0            // the number in the new text that follows the latest change
	for _, line := range pattern.DiffLines(Lines(before), Lines(after)) {
		key := pattern.LineKey(line.Number)
		number := line.Number
		if !line.Added {
			number += shift
		}
		if number != place {
			replaceable = nil
		}
		place = number

		if !line.Added {
			shift--
			replaceable = append(replaceable, len(changes))
			changes = append(changes, fsm.Change{Key: key, Old: []byte(line.Text)})
			continue
		}
		shift++
		place++
		if len(replaceable) == 0 {
			changes = append(changes, fsm.Change{Key: key, New: []byte(line.Text)})
			continue
		}
		changes[replaceable[0]].Key = key
		changes[replaceable[0]].New = []byte(line.Text)
		replaceable = replaceable[1:]
	}
	return changes
}

// Lines returns the lines of a pattern table.
func Lines(text *packed.Table) []string {
	lines := make([]string, 0, text.Len())
	for _, line := range text.After(nil) {
		lines = append(lines, string(line))
	}
	return lines
}

// temporaryChanges returns the changes of the temporary values between two versions of a table.
func temporaryChanges(before, after *fsm.Table) []fsm.Change {
	var changes []fsm.Change
	for change := range fsm.DiffMetadata(before, after) {
		change = fsm.NewChange(bytes.Clone(change.Key), change.OldItem().WithPermanent(nil), change.NewItem().WithPermanent(nil))
		if IsEffective(change) {
			changes = append(changes, change)
		}
	}
	return changes
}
