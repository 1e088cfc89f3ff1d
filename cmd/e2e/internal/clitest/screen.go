package clitest

import (
	"regexp"
	"unicode/utf8"
)

var (
	commandWithFlags = regexp.MustCompile(`^ +postraft [^;]* --[^;]*;?$`)
	undoHint         = regexp.MustCompile(`To undo:\s+postraft (.*)`)
)

// IsTooWide reports whether a line should have been wrapped for a terminal. A line with only a suggested command must stay whole, however
// long its flags are.
func IsTooWide(line string, columns int) bool {
	return utf8.RuneCountInString(line) > columns && !commandWithFlags.MatchString(line)
}

// UndoArguments returns what follows "postraft" in the undo that a screen shows, or "" if it shows none.
func UndoArguments(screen string) string {
	match := undoHint.FindStringSubmatch(screen)
	if match == nil {
		return ""
	}
	return match[1]
}
