package dbfile

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/ops/opstest/hosttest"
	"postraft/proxy/postcmd"
)

// build runs a command such as "postmap -N" on a text, and then removes the text.
func build(t *testing.T, postfix postcmd.Postfix, command, tableType, text string) dict.Name {
	t.Helper()
	name := dict.Name{Type: tableType, Map: filepath.Join(t.TempDir(), "table")}
	hosttest.WriteOldFile(t, name.Map, text, 0o644)
	words := append(strings.Fields(command), name.String())
	if _, stderr, err := postfix(t.Context(), words[0], nil, words[1:]...); err != nil {
		t.Fatal(err, stderr)
	}
	if err := os.Remove(name.Map); err != nil {
		t.Fatal(err)
	}
	return name
}

// TestList_CDB ensures that a cdb database has the same entries as an lmdb database from the same text, which postmap(1) lists.
func TestList_CDB(t *testing.T) {
	postfix := postcmd.Commands(hosttest.PostfixConfig(t, "", ""))
	const entries = "Ann@example.com a,  b\n\"q t\"@example.com c\n  d\nann@example.com repeated\nzoë e\n"
	for _, test := range []struct{ command, text string }{
		{command: "postmap", text: entries},
		{command: "postmap -N", text: entries},
		{command: "postmap", text: ""},
		{command: "postalias", text: "Ann: bob,carl\n"},
	} {
		sortedLines := func(tableType string) []string {
			name := build(t, postfix, test.command, tableType, test.text)
			listing, err := List(t.Context(), postfix, name, dict.SourceOptions{Verbatim: true})
			if err != nil {
				t.Fatal(err)
			}
			return slices.Sorted(strings.Lines(string(listing.Text)))
		}
		got := sortedLines("cdb")
		want := sortedLines("lmdb")
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", test.command, got, want)
		}
	}
}

// TestListCDB_Damaged ensures that a truncated database is an error, and that no damaged byte makes an entry disappear silently.
func TestListCDB_Damaged(t *testing.T) {
	postfix := postcmd.Commands(hosttest.PostfixConfig(t, "", ""))
	database, err := os.ReadFile(FileOf(build(t, postfix, "postmap", "cdb", "a 1\nb 2\nc 3\n").String()))
	if err != nil {
		t.Fatal(err)
	}
	for position := range database {
		if err := listCDB(database[:position], func(_, _ []byte) {}); err == nil {
			t.Fatalf("the first %d of %d bytes are accepted", position, len(database))
		}

		damaged := bytes.Clone(database)
		damaged[position] ^= 0xff
		count := 0
		err := listCDB(damaged, func(_, _ []byte) { count++ })
		if err == nil && count < 3 {
			t.Fatalf("with damage at byte %d, only %d entries are listed", position, count)
		}
	}
}
