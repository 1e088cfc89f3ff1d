package sourcesync

import (
	"testing"

	"postraft/cluster"
)

// sourceOn returns a source in a database that the nodes a, b and c define. They have all read it successfully, or could.
func sourceOn(reader, database string) sharedSource {
	shared := sharedSource{assignment: assignment{Reader: reader, Digest: "d"}}
	for _, id := range []string{"a", "b", "c"} {
		report := sourceReport{Database: database, Digest: "d", HasRead: id == reader, CanTakeOver: id != reader}
		shared.definers = append(shared.definers, definer{Server: cluster.Server{ID: id, Name: id, IsAlive: true}, sourceReport: report})
	}
	return shared
}

// TestFindHomes ensures that the tables of one database gather on one node, and that other sources stay where they are.
func TestFindHomes(t *testing.T) {
	lonely := sourceOn("a", "mail")
	lonely.definers = lonely.definers[:1]
	sources := map[string]sharedSource{
		"first":      sourceOn("c", "mail"),
		"second":     sourceOn("c", "mail"),
		"third":      sourceOn("c", "mail"),
		"stray":      sourceOn("b", "mail"),
		"new":        sourceOn("", "mail"),
		"lonely":     lonely,
		"elsewhere":  sourceOn("b", "directory"),
		"by command": sourceOn("a", ""),
	}
	findHomes(sources)
	for table, want := range map[string]string{"first": "c", "stray": "c", "new": "c", "lonely": "a", "elsewhere": "b", "by command": "a"} {
		if got := sources[table].reassign(noTrouble); got.Reader != want || got.Original != "" {
			t.Errorf("%s: %+v, want the reader %s", table, got, want)
		}
	}
}

// TestFindHomes_OnlyAfterTrial ensures that a table stays with its reader until its home has read it successfully.
func TestFindHomes_OnlyAfterTrial(t *testing.T) {
	stray := sourceOn("b", "mail")
	stray.definers[2].CanTakeOver = false
	sources := map[string]sharedSource{"first": sourceOn("c", "mail"), "second": sourceOn("c", "mail"), "stray": stray}
	findHomes(sources)
	if got := sources["stray"].reassign(noTrouble); got.Reader != "b" || got.Original != "c" {
		t.Errorf("got %+v", got)
	}
}
