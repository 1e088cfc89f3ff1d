package console

import (
	"slices"
	"testing"
)

func TestIsCSV(t *testing.T) {
	for text, want := range map[string]bool{
		"":                                     false,
		"a@x b@x, c@x\n":                       false,
		"a@x\tb@x\nc@x\td@x\n":                 false, // means the same either way
		"a@x\t\tb@x\nlong@x\t\tc@x\n":          false, // aligned with tabs
		"# key\tvalue\tnote\na@x\tb@x\tc\n":    false,
		"Alias\tTarget\na@x\tb@x\n":            true,
		"a@x\tb@x\tsales\nc@x\td@x\t\n":        true,
		"key,value\na@x,b@x\n":                 true,
		"Alias;Target\r\na@x;\"b@x, c@x\"\r\n": true,
	} {
		if got := isCSV(text); got != want {
			t.Errorf("isCSV(%q) = %t, want %t", text, got, want)
		}
	}
}

func TestJoinedLines(t *testing.T) {
	for text, want := range map[string][]int{
		"a@x b@x\n c@x d@x\n":              {2},
		"a@x b@x\r\n\r\n\tc@x\td@x\r\n":    {3},
		"a@x b@x,\n c@x d@x\n":             {2},
		"a@x b@x\n # comment\n c@x\n":      {3},
		"a@x b@x,\n c@x,\n d@x\n":          nil,
		"a@x b@x\n , c@x\n":                nil,
		"a@x\n b@x\n":                      nil,
		"a@x b@x,\n c@x, d@x\ne@x f@x\n\n": nil,
	} {
		var got []int
		for _, line := range joinedLines(text) {
			got = append(got, line.number)
		}
		if !slices.Equal(got, want) {
			t.Errorf("joinedLines(%q) has the lines %v, want %v", text, got, want)
		}
	}
}
