package site_test

import (
	"testing"

	"postraft/fsm"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/tables"
)

// TestPasswordMarks_FollowTable ensures that the mark of an unused table follows renames and restores, and passes to no other table.
func TestPasswordMarks_FollowTable(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	host := &mta.Host{}
	host.Configure(mta.Settings{ConfigDir: hosttest.PostfixConfig(t, "", hosttest.SiteMasterCF)})
	relays := site.New(site.Config{Node: node.Node, Postfix: host})
	want := func(table string, isInForce bool, droppedAt uint64) {
		t.Helper()
		if mark := relays.Usage(t.Context()).PasswordMark(table); mark.IsInForce() != isInForce || mark.DroppedAt != droppedAt {
			t.Fatalf("%s has the mark %+v, want one that is in force: %t, and dropped at %d", table, mark, isInForce, droppedAt)
		}
	}
	alter := func(command fsm.Body) (index uint64) {
		opstest.Alter(t, node, command)
		return node.FSM().State().Index
	}
	opstest.Import(t, node, "logins", opstest.Pairs("[smtp.example.com]", "relay:invented"))
	relays.MarkPasswords(t.Context(), "logins", []string{"smtp_sasl_password_maps"})

	renamed := alter(&fsm.Rename{Table: "logins", To: "old"})
	want("logins", false, renamed)
	want("old", true, 0)

	dropped := alter(&fsm.Drop{Table: "old"})
	opstest.Execute(t, node, &tables.RestoreTable{Table: "old", Index: renamed})
	want("old", true, dropped)

	dropped = alter(&fsm.Drop{Table: "old"})
	opstest.Import(t, node, "old", opstest.Pairs("ann@example.com", "ann"))
	want("old", false, dropped)

	alter(&fsm.Rename{Table: "old", To: "ordinary"})
	want("ordinary", false, dropped)
}
