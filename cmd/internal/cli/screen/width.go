package screen

import (
	"github.com/rivo/uniseg"

	"postraft/dict"
)

// displayWidth returns the number of columns that a text takes on a terminal: two for "山", and none for a combining accent.
func displayWidth(text string) int {
	if dict.IsASCII([]byte(text)) {
		return len(text) // uniseg would be too slow for a list of a million entries.
	}
	return uniseg.StringWidth(text)
}
