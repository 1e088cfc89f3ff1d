package fsm

import (
	"fmt"
	"testing"

	"postraft/dict"
	"postraft/fsm/internal/packedtest"
)

// A removalCase is an import into one of the tables of newRemovalMachine.
type removalCase struct {
	table      string
	entries    map[string]string
	maxRemoval int    // in percent; 0 is the default
	refusal    string // empty if the import is within the limit
}

var removalCases = map[string]removalCase{
	"above the default": {
		table:   "t",
		entries: map[string]string{"key1": "v", "other": "v"},
		refusal: "19 of 20 entries, and its max-removal is 50%",
	},
	"all entries": {
		table:      "t",
		entries:    map[string]string{"other": "v"},
		maxRemoval: 100,
		refusal:    "20 of 20 entries",
	},
	"all entries but one": {
		table:      "t",
		entries:    map[string]string{"key1": "v"},
		maxRemoval: 100,
	},
	"only comments remain": {
		table:      "nets",
		entries:    map[string]string{"00000001": "# ours", "00000002": " # a comment", "00000003": ""},
		maxRemoval: 100,
		refusal:    "20 of 20 entries",
	},
	"rules above the limit": {
		table:      "nets",
		entries:    map[string]string{"00000001": "10.0.0.0/8 x"},
		maxRemoval: 94,
		refusal:    "19 of 20 entries, and its max-removal is 94%",
	},
	"rules at the limit": {
		table:      "nets",
		entries:    map[string]string{"00000001": "10.0.0.0/8 x"},
		maxRemoval: 95,
	},
}

// newRemovalMachine returns a machine with 20 entries in the hash table "t", and 20 rules in the cidr table "nets".
func newRemovalMachine(t *testing.T) *machine {
	m := newMachine(t)
	m.create("t")
	lines := map[string]string{"00000001": "# ours"}
	for i := range 20 {
		m.put("t", fmt.Sprint("key", i), "v")
		lines[fmt.Sprintf("%08d", i+2)] = "10.0.0.0/8 x"
	}
	m.loadRules(ID{1}, "nets", dict.TypeCIDR, lines)
	return m
}

// An importer stages the entries of a case, and ends the import with one of the two commands that can do so.
type importer func(m *machine, c removalCase, checkedVersion *uint64) Result

func importWithCommit(m *machine, c removalCase, checkedVersion *uint64) Result {
	return m.commitUpdates(testUpdate{
		TableCommit: TableCommit{Action: ActionImport, CheckedVersion: checkedVersion},
		name:        c.table,
		typ:         tableOf(m.f, c.table).Type,
		entries:     c.entries,
	})
}

func importWithStageCommit(m *machine, c removalCase, checkedVersion *uint64) Result {
	id := ID{2}
	m.chunk(id, 1, StagePart{Table: c.table, Type: tableOf(m.f, c.table).Type, Blocks: packedtest.Blocks(c.entries)})
	return m.do(Command{Body: &StageCommit{ID: id, CheckedVersion: checkedVersion}})
}

// forEachRemoval runs a test for each case with each command, on a new machine whose table has the limit of the case.
func forEachRemoval(t *testing.T, test func(t *testing.T, m *machine, c removalCase, runImport importer)) {
	for command, runImport := range map[string]importer{"Commit": importWithCommit, "StageCommit": importWithStageCommit} {
		for name, c := range removalCases {
			t.Run(command+"/"+name, func(t *testing.T) {
				m := newRemovalMachine(t)
				m.set(c.table, dict.SettingsChange{MaxRemoval: &c.maxRemoval})
				test(t, m, c, runImport)
			})
		}
	}
}

// TestFSM_LoadRemovesTooMuch ensures that a load whose sender has checked another version of the table is refused where it would
// remove too much of the present one, and changes nothing then.
func TestFSM_LoadRemovesTooMuch(t *testing.T) {
	forEachRemoval(t, func(t *testing.T, m *machine, c removalCase, runImport importer) {
		before := tableOf(m.f, c.table)
		result := runImport(m, c, new(before.Version-1))

		want := Applied
		if c.refusal != "" {
			want = TooMuch
		}
		if result.Status != want || result.Text != c.refusal {
			t.Errorf("got %+v, want the status %v with the text %q", result, want, c.refusal)
		}
		hasChanged := tableOf(m.f, c.table) != before
		if hasChanged != (want == Applied) {
			t.Errorf("the table has changed: %t", hasChanged)
		}
	})
}

// TestFSM_LoadOfCheckedVersion ensures that the sender's verdict stands if it has checked the present version of the table.
func TestFSM_LoadOfCheckedVersion(t *testing.T) {
	forEachRemoval(t, func(t *testing.T, m *machine, c removalCase, runImport importer) {
		if result := runImport(m, c, new(tableOf(m.f, c.table).Version)); result.Status != Applied {
			t.Errorf("the import was refused: %+v", result)
		}
	})
}

// TestFSM_LoadByForce ensures that a load without a checked version may remove any number of entries.
func TestFSM_LoadByForce(t *testing.T) {
	forEachRemoval(t, func(t *testing.T, m *machine, c removalCase, runImport importer) {
		if result := runImport(m, c, nil); result.Status != Applied {
			t.Errorf("the import was refused: %+v", result)
		}
	})
}
