package screen

// This file measures text in the columns of a terminal, which are neither its bytes nor its characters.

import (
	"strings"

	"github.com/rivo/uniseg"

	"postraft/dict"
)

// Columns returns the width of a text, without the spaces at its end.
func Columns(text string) int {
	return displayWidth(strings.TrimRight(text, " "))
}

// displayWidth returns the number of columns that a text takes on a terminal: two for "山", and none for a combining accent.
func displayWidth(text string) int {
	if dict.IsASCII([]byte(text)) {
		return len(text) // uniseg would be too slow for a list of a million entries.
	}
	return uniseg.StringWidth(text)
}
