package tables_test

// These tests check the order of cidr rules after the undo of a restore. The first matching rule wins, so an "exception" such as
// "10.0.0.1 OK" must precede "10.0.0.0/8 NO". An "item" is a rule that was put singly; items match before all imported rules.
//
// A restoreSite is one node, whose method run changes the table "t". Steps are separated by "; ", and imported lines by commas:
//
//	import cidr 10.0.0.1 OK,10.0.0.2 OK   replaces the table with two rules
//	put a 1; delete a                     writes the key a, and deletes it
//	ban a 1                               puts a value that expires in an hour

import (
	"strings"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/dict/pattern"
)

// rules returns the rules of the table t in the order in which they match, in the form of an import step.
func (s *restoreSite) rules() string {
	var rules []string
	for line := range strings.Lines(string(pattern.Text(currentTable(s.Node).Listing().After(nil)))) {
		rules = append(rules, strings.Join(strings.Fields(line), " "))
	}
	return strings.Join(rules, ",")
}

// TestUndoRestore_OrderOfNetworks ensures that neither a returning rule nor a later one ends up behind a network that contains it.
func TestUndoRestore_OrderOfNetworks(t *testing.T) {
	for name, test := range map[string]struct {
		beforeSave    string // the steps before the snapshot is saved
		beforeRestore string // the steps between the snapshot and the restore
		beforeUndo    string // the steps between the restore and the undo
		want          string // the rules after the undo
		keepsTable    bool   // The undo cannot merge the rules, and reports the table as kept.
	}{
		"an exception returns before a network that was imported since": {
			beforeSave:    "create cidr; put 10.0.0.0/8 NO",
			beforeRestore: "put 10.0.0.1 OK",
			beforeUndo:    "import cidr 10.0.0.0/8 NO,192.0.2.1 OK",
			want:          "10.0.0.1 OK,10.0.0.0/8 NO,192.0.2.1 OK",
		},
		"an exception returns before a network that was appended since": {
			beforeSave:    "create cidr; put 192.0.2.1 OK",
			beforeRestore: "delete 192.0.2.1; put 10.0.0.1 OK; put 192.0.2.1 OK",
			beforeUndo:    "import cidr 192.0.2.1 OK,10.0.0.0/8 NO",
			want:          "192.0.2.1 OK,10.0.0.1 OK,10.0.0.0/8 NO",
		},
		"an imported exception stays before a network that was an item": {
			beforeSave:    "create cidr; put 10.0.0.0/8 NO",
			beforeRestore: "put 192.0.2.1 OK",
			beforeUndo:    "import cidr 10.0.0.1 OK,10.0.0.0/8 NO",
			want:          "10.0.0.1 OK,192.0.2.1 OK,10.0.0.0/8 NO",
		},
		"an item was moved behind its exception": {
			beforeSave:    "import cidr 10.0.0.1 OK; put 10.0.0.0/8 NO",
			beforeRestore: "put 192.0.2.1 OK",
			beforeUndo:    "import cidr 10.0.0.1 OK,10.0.0.0/8 NO",
			want:          "192.0.2.1 OK,10.0.0.1 OK,10.0.0.0/8 NO",
		},
		"an exception that was put since precedes a returning network": {
			beforeSave:    "import cidr 192.0.2.1 OK",
			beforeRestore: "import cidr 10.0.0.0/8 NO,10.0.0.1 OLD",
			beforeUndo:    "put 10.0.0.1 OK",
			want:          "10.0.0.1 OK,10.0.0.0/8 NO",
		},
		"the order of the restore is reverted": {
			beforeSave:    "import cidr 10.0.0.0/8 NO,10.0.0.1 OK",
			beforeRestore: "import cidr 10.0.0.1 OK,10.0.0.0/8 NO",
			beforeUndo:    "put 192.0.2.1 OK",
			want:          "192.0.2.1 OK,10.0.0.1 OK,10.0.0.0/8 NO",
		},
		"an exception returns before its network, although another rule was moved since": {
			beforeSave:    "import cidr 192.0.2.1 OK,10.0.0.0/8 NO",
			beforeRestore: "import cidr 192.0.2.1 OK,10.0.0.1 OK,10.0.0.0/8 NO",
			beforeUndo:    "import cidr 10.0.0.0/8 NO,192.0.2.1 OK",
			want:          "192.0.2.1 OK,10.0.0.1 OK,10.0.0.0/8 NO",
		},
		"both have chosen another place for a rule": {
			beforeSave:    "import cidr 10.0.0.0/8 NO",
			beforeRestore: "import cidr 10.0.0.0/8 NO,10.0.0.1 OLD",
			beforeUndo:    "import cidr 10.0.0.1 OK,10.0.0.0/8 NO",
			want:          "10.0.0.1 OK,10.0.0.0/8 NO",
			keepsTable:    true,
		},
		"a negated rule was imported since": {
			beforeSave:    "import cidr 10.0.0.1 OK",
			beforeRestore: "put 10.0.0.2 OK",
			beforeUndo:    "import cidr 10.0.0.1 OK,!10.0.0.0/8 NO",
			want:          "10.0.0.1 OK,!10.0.0.0/8 NO",
			keepsTable:    true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				s := newRestoreSite(t)
				s.run(test.beforeSave, 0)
				s.save()
				s.run(test.beforeRestore, 0)
				index := s.restore().Index
				s.run(test.beforeUndo, 0)

				undone := s.undoKeepingModified(index)
				got := s.rules()
				isKept := len(undone.KeptTables) > 0
				if got != test.want || isKept != test.keepsTable {
					t.Errorf("the table has %q after %+v, want %q", got, undone, test.want)
				}
			})
		})
	}
}
