package describe

import (
	"postraft/cmd/internal/cli/screen"
	"postraft/ops/adopt/verify"
)

// PrintComparison prints whether a table answers like the original, with up to limit differences.
func PrintComparison(s *screen.Screen, name, original string, check *verify.Check, limit int) {
	if check.Equal() && check.Found == 0 {
		s.PrintWrappedf("%s: %d keys asked of both, none returned a value: nothing to compare, so it rests on the content of the file",
			name, check.Keys)
		return
	}
	if check.Equal() {
		s.PrintWrappedf("%s: %d keys asked of both: all answers are equal, %d of them a value (%d keys were invented to test \"not found\")",
			name, check.Keys, check.Found, check.Absent)
		return
	}
	if check.Error != "" {
		s.PrintWrappedf("%s: NOT COMPARED: %s", name, check.Error)
		return
	}

	s.PrintWrappedf("%s: %d of %d answers DIFFER", name, check.Differ, check.Keys)
	shown := check.Differences[:min(limit, len(check.Differences))]
	for _, difference := range shown {
		s.PrintWrappedf("    %q: %s says %s, %s says %s", difference.Key, original, difference.Postfix.Quoted(), name, difference.Raft.Quoted())
	}
	if check.Differ > len(shown) {
		s.PrintWrappedf("    and %d more", check.Differ-len(shown))
	}
	if check.Hint != "" {
		s.PrintWrappedf("    %s", check.Hint)
	}
}
