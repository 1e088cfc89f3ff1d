package tables

// The rules of a pattern table, such as "10.0.0.0/8 REJECT", have no keys. This file decides how many of them an import removes.

import (
	"bytes"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// countRemovedRules returns how many rules of a table the next text removes, and how many the table has. If that text is shorter, each
// rule whose pattern it lacks counts. Otherwise none does, because a pattern that is gone has probably been edited.
func countRemovedRules(current *fsm.Table, next *packed.Table) (removed, rules int) {
	fewer, rules := current.CountRemoved(next)
	if fewer == 0 {
		return 0, rules
	}
	remaining := countPatterns(current.Type, next)
	for pattern, count := range countPatterns(current.Type, current.Permanent()) {
		removed += max(0, count-remaining[pattern])
	}
	return removed, rules
}

// countPatterns returns how often each pattern occurs in the lines of a table.
func countPatterns(typ string, lines *packed.Table) map[string]int {
	counts := map[string]int{}
	for _, line := range lines.All() {
		line = bytes.TrimLeft(line, dict.Blanks)
		if len(line) > 0 && line[0] != '#' {
			counts[string(patternOf(typ, line))]++
		}
	}
	return counts
}

// patternOf returns a line without its action. The line is not empty, and has no leading blanks.
func patternOf(typ string, line []byte) []byte {
	start := len(line) - len(bytes.TrimLeft(line, "!"+dict.Blanks))
	if start == len(line) || bytes.HasPrefix(line, []byte("if")) {
		return line
	}
	if typ == dict.TypeCIDR {
		if length := bytes.IndexAny(line[start:], dict.Blanks); length >= 0 {
			return line[:start+length]
		}
		return line
	}

	// A regular expression may contain blanks, and ends with the character that it starts with.
	for i := start + 1; i < len(line); i++ {
		switch line[i] {
		case '\\':
			i++
		case line[start]:
			return line[:i]
		}
	}
	return line
}
