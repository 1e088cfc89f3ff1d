package maincf

import (
	"slices"
	"testing"
)

// TestParseMatchList ensures that negations, comments and the three kinds of patterns are told apart as Postfix does.
func TestParseMatchList(t *testing.T) {
	got := ParseMatchList("a.test,!/etc/a:b !!inline:{ x=1, y=2 } # old.test\r\n![::1]/128\n#\n")
	want := []ListPattern{
		{Text: "a.test"},
		{Text: "/etc/a:b", IsNegated: true},
		{Text: "inline:{ x=1, y=2 }"},
		{Text: "[::1]/128", IsNegated: true},
	}
	if !slices.Equal(got, want) {
		t.Fatalf("got %+v", got)
	}
	for i, pattern := range got {
		if pattern.IsFile() != (i == 1) || pattern.IsTable() != (i == 2) {
			t.Errorf("%s: file: %v, table: %v", pattern.Text, pattern.IsFile(), pattern.IsTable())
		}
	}
}

// TestIsYes ensures that the case of a boolean does not matter.
func TestIsYes(t *testing.T) {
	for value, want := range map[string]bool{"yes": true, "YES": true, "Yes": true, "no": false, "": false} {
		if IsYes(value) != want {
			t.Errorf("%q: want %v", value, want)
		}
	}
}
