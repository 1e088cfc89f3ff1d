package dbfile

import (
	"testing"

	"postraft/dict"
	"postraft/ops/opstest/hosttest"
	"postraft/proxy/postcmd"
)

// TestList_Aliases ensures that a listing recognizes a database of postalias(1) exactly when a lookup of its marker does.
func TestList_Aliases(t *testing.T) {
	postfix := postcmd.Commands(hosttest.PostfixConfig(t, "", ""))
	for _, test := range []struct {
		command   string
		text      string
		isAliases bool
	}{
		{command: "postalias", text: "", isAliases: true},
		{command: "postalias", text: "1: bob\nann: bob\n", isAliases: true},
		{command: "postalias -N", text: "ann: bob\n", isAliases: true},
		{command: "postmap", text: "ann@ @\n"},
		{command: "postmap", text: "@ @example.com\n"},
	} {
		name := build(t, postfix, test.command, "lmdb", test.text)
		listing, err := List(t.Context(), postfix, name, dict.SourceOptions{})
		if err != nil {
			t.Fatal(err)
		}
		byLookup := IsAliases(t.Context(), postfix, name)
		if listing.Format.Aliases != test.isAliases || byLookup != test.isAliases {
			t.Errorf("%s of %q: the listing says %v and the lookup %v, want %v",
				test.command, test.text, listing.Format.Aliases, byLookup, test.isAliases)
		}
	}
}
