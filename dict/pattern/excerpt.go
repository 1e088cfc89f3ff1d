package pattern

import (
	"cmp"
	"maps"
	"slices"
)

// Excerpt returns the text of a table that has only the rules and IFs that begin on these lines, inside the IF blocks that
// enclose them here. A key has the same answer there if its matching rule, if any, is among them. Other lines are ignored.
func (r *Rules) Excerpt(lines []int) []byte {
	chosen := map[int32]bool{}
	for _, line := range lines {
		index, found := slices.BinarySearchFunc(r.entries, line, func(e entry, line int) int {
			return cmp.Compare(int(e.line), line)
		})
		if !found {
			continue
		}
		for i := int32(index); i != noEntry && !chosen[i]; i = r.entries[i].parent {
			chosen[i] = true
		}
	}

	var text []byte
	open := int32(noEntry) // the innermost block that lacks its ENDIF
	closeUpTo := func(block int32) {
		for ; open != block; open = r.entries[open].parent {
			text = append(text, "endif\n"...)
		}
	}
	for _, i := range slices.Sorted(maps.Keys(chosen)) {
		e := &r.entries[i]
		closeUpTo(e.parent)
		text = append(text, e.text...)
		text = append(text, '\n')
		if e.isIf {
			open = i
		}
	}
	closeUpTo(noEntry)
	return text
}
