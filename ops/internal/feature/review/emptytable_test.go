package review_test

import (
	"fmt"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/testkit"
	"postraft/fsm"
	"postraft/ops/internal/opstest"
	"postraft/ops/tables"
)

func createTable(name string) *tables.AlterTable {
	return &tables.AlterTable{Command: &fsm.Create{Table: name, Type: dict.TypeHash}}
}

// TestChange_EmptyTable ensures that a new empty table gets a notice exactly if Postfix has no other source for those recipients.
func TestChange_EmptyTable(t *testing.T) {
	const mainCF = `relay_recipient_maps = proxy:raft:recipients proxy:raft:beside_entries
virtual_alias_maps = texthash:$config_directory/virtual proxy:raft:beside_file
virtual_mailbox_maps = proxy:raft:unused proxy:raft:beside_empty
virtual_mailbox_domains = proxy:raft:hosted
local_recipient_maps = proxy:raft:alone
sender_bcc_maps = proxy:raft:copies
`
	testkit.Simulate(t, func(t *testing.T) {
		// The node that receives the change has no Postfix itself.
		r := startRelays(t, noPostfix, mainCF)[0]
		for table, parameter := range map[string]string{
			"alone":          "local_recipient_maps",
			"beside_empty":   "virtual_mailbox_maps",
			"hosted":         "virtual_mailbox_domains",
			"beside_entries": "",
			"beside_file":    "",
			"copies":         "",
			"unknown":        "",
		} {
			notices := r.submit(createTable(table)).Notices
			switch {
			case parameter == "" && len(notices) > 0:
				t.Errorf("%s: false alarm: %q", table, notices)
			case parameter == "":
			case len(notices) != 1 || !strings.Contains(notices[0], parameter) || !strings.HasSuffix(notices[0], "table import "+table+" FILE"):
				t.Errorf("%s: got %q, want a notice about %s", table, notices, parameter)
			}
		}
		wantNotices(t, r.submit(createTable("alone")), 0)
	})
}

// TestChange_EmptyTableAfterDrop ensures that the notice names the version to restore, that an import without entries gets it too, and
// that it refuses nothing.
func TestChange_EmptyTableAfterDrop(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		r := startRelays(t, "")[0]
		dropped, _ := r.node.FSM().State().Table("recipients")
		restore := fmt.Sprintf("table restore recipients --at-version %d", dropped.Version)
		node := tables.Node{Node: r.node.Node}
		refusing := dict.Settings{OnProblem: dict.RefuseProblems}

		for _, op := range []tables.Operation{
			&tables.AlterTable{Command: &fsm.Create{Table: "recipients", Type: dict.TypeHash, Settings: refusing}},
			&tables.ImportTable{Table: "recipients", Options: tables.ImportOptions{MayBeEmpty: true}, Entries: opstest.Pairs()},
			&tables.AlterTable{Command: &fsm.Rename{Table: "unused", To: "recipients"}},
		} {
			opstest.Alter(t, node, &fsm.Drop{Table: "recipients"})
			if notices := r.submit(op).Notices; len(notices) != 1 || !strings.HasSuffix(notices[0], restore) {
				t.Errorf("%+v: got %q", op, notices)
			}
		}

		opstest.Alter(t, node, &fsm.Drop{Table: "recipients"})
		wantNotices(t, r.submit(&tables.ImportTable{Table: "recipients", Entries: opstest.Pairs("ann@example.com", "OK")}), 0)
	})
}
