package site_test

import (
	"log/slog"
	"path/filepath"
	"testing"

	"postraft/cluster/board"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/tables"
)

const usesLogins = "smtp_sasl_password_maps = proxy:raft:logins\n"

func (r *relay) hidesLogins() bool {
	return r.Usage(r.t.Context()).PasswordMark("logins").IsInForce()
}

// TestPasswordMarks_Shared ensures that all nodes remember a table of passwords, also without the node that has used it, until it is dropped.
func TestPasswordMarks_Shared(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relays := startRelays(t, "", usesLogins, noPostfix)
		remaining, user, witness := relays[0], relays[1], relays[2]
		node := tables.Node{Node: remaining.node.Node}
		opstest.Import(t, node, "logins", opstest.Pairs("[smtp.example.com]", "relay:invented"))
		settle()
		user.write("main.cf", hosttest.SiteMainCF)
		settle()
		if err := user.node.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		settle()
		if !remaining.hidesLogins() || !witness.hidesLogins() {
			t.Fatal("a node has forgotten the table")
		}

		opstest.Alter(t, node, &fsm.Drop{Table: "logins"})
		opstest.Import(t, node, "logins", opstest.Pairs("ann@example.com", "ann"))
		settle()
		if remaining.hidesLogins() || witness.hidesLogins() {
			t.Error("a node hides the new table")
		}
	})
}

// TestPasswordMarks_DroppedInUse ensures that a table which is dropped and imported during its use is still remembered afterwards, and that
// one which is imported only after the use is not.
func TestPasswordMarks_DroppedInUse(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		user := startRelays(t, usesLogins)[0]
		node := tables.Node{Node: user.node.Node}
		importLogins := func() { opstest.Import(t, node, "logins", opstest.Pairs("[smtp.example.com]", "relay:invented")) }
		configure := func(text string) {
			user.write("main.cf", hosttest.SiteMainCF+text)
			user.View(t.Context())
		}
		importLogins()
		user.hidesLogins()

		opstest.Alter(t, node, &fsm.Drop{Table: "logins"})
		importLogins()
		configure("")
		if !user.hidesLogins() {
			t.Error("the second table is forgotten")
		}

		configure(usesLogins)
		opstest.Alter(t, node, &fsm.Drop{Table: "logins"})
		configure("")
		importLogins()
		if user.hidesLogins() {
			t.Error("the third table is hidden, although Postfix has never used it")
		}
	})
}

// TestPasswordMarks_Restart ensures that a node remembers a table of passwords on its own, and that a stopped node's files tell it too.
func TestPasswordMarks_Restart(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	opstest.Import(t, node, "logins", opstest.Pairs("[smtp.example.com]", "relay:invented"))
	dataDir := t.TempDir()
	start := func(mainCF string) (*site.Site, *board.Board) {
		host := &mta.Host{}
		host.Configure(mta.Settings{ConfigDir: hosttest.PostfixConfig(t, mainCF, hosttest.SiteMasterCF)})
		posts := board.Open(node.Node, filepath.Join(dataDir, board.FileName), slog.New(slog.DiscardHandler))
		hosttest.RunJobs(t, posts.Run)
		return site.New(site.Config{Node: node.Node, Board: posts, Postfix: host}), posts
	}

	first, posts := start(usesLogins)
	first.Usage(t.Context())
	posts.Broadcast(t.Context()) // That saves the board.
	parameters, err := site.StoredPasswordParameters(dataDir)
	if err != nil || len(parameters["logins"]) != 1 {
		t.Errorf("the stored parameters are %q: %v", parameters, err)
	}

	second, _ := start("")
	if usage := second.Usage(t.Context()); len(usage.Uses("logins")) > 0 || !usage.PasswordMark("logins").IsInForce() {
		t.Errorf("the table has the uses %v and the mark %+v", usage.Uses("logins"), usage.PasswordMark("logins"))
	}
}
