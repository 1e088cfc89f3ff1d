package review_test

// These tests check the notice that a new, empty table makes Postfix reject mail. A "notice" is a warning that never refuses a change.
//
// startRelays starts one node for each text, which it adds to a common main.cf. The expectations depend on two tables that it creates:
//
//	recipients   has entries, and is in relay_recipient_maps
//	unused       is empty

import (
	"fmt"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

func createTable(name string) *tables.AlterTable {
	return &tables.AlterTable{Command: &fsm.Create{Table: name, Type: dict.TypeHash}}
}

// TestChange_EmptyTable ensures that a new, empty table gets a notice if and only if it leaves a parameter without any recipient or domain.
func TestChange_EmptyTable(t *testing.T) {
	const mainCF = `relay_recipient_maps = proxy:raft:recipients proxy:raft:next_to_filled_table
virtual_alias_maps = texthash:$config_directory/virtual proxy:raft:next_to_file
virtual_mailbox_maps = proxy:raft:unused proxy:raft:next_to_empty_table
virtual_mailbox_domains = proxy:raft:only_domains
local_recipient_maps = proxy:raft:only_recipients
sender_bcc_maps = proxy:raft:bcc_copies
`
	testkit.Simulate(t, func(t *testing.T) {
		// The node that receives the changes has no Postfix itself, so it must use the main.cf of the other node.
		receiver := startRelays(t, noPostfix, mainCF)[0]

		for table, wantParameter := range map[string]string{
			"only_recipients":     "local_recipient_maps",
			"only_domains":        "virtual_mailbox_domains",
			"next_to_empty_table": "virtual_mailbox_maps",
		} {
			notice := onlyNotice(t, receiver.submit(createTable(table)))
			if !strings.Contains(notice, wantParameter) || !strings.HasSuffix(notice, "table import "+table+" FILE") {
				t.Errorf("%s: got %q, want a notice about %s that suggests an import", table, notice, wantParameter)
			}
		}

		for table, whyHarmless := range map[string]string{
			"next_to_filled_table": "another table has recipients",
			"next_to_file":         "the file may have entries",
			"bcc_copies":           "a miss rejects no mail",
			"not_in_main_cf":       "Postfix does not use it",
			"only_recipients":      "it exists by now",
		} {
			if notices := receiver.submit(createTable(table)).Notices; len(notices) > 0 {
				t.Errorf("%s: got %q, want no notice, because %s", table, notices, whyHarmless)
			}
		}
	})
}

// TestChange_EmptyTableAfterDrop drops the table "recipients", and creates it again in several ways. Each way that leaves the table empty
// must succeed, with a notice that suggests restoring the version that had entries.
func TestChange_EmptyTableAfterDrop(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		const noExtraSettings = ""
		receiver := startRelays(t, noExtraSettings)[0]
		filled, _ := receiver.node.FSM().State().Table("recipients")
		wantAdvice := fmt.Sprintf("table restore recipients --at-version %d", filled.Version)
		dropRecipients := func() { opstest.Alter(t, tables.Node{Node: receiver.node.Node}, &fsm.Drop{Table: "recipients"}) }

		refusesProblems := dict.Settings{OnProblem: dict.RefuseProblems} // Even this setting must not refuse the change.
		noEntries := opstest.Pairs()
		for _, createEmpty := range []tables.Operation{
			&tables.AlterTable{Command: &fsm.Create{Table: "recipients", Type: dict.TypeHash, Settings: refusesProblems}},
			&tables.ImportTable{Table: "recipients", Options: tables.ImportOptions{MayBeEmpty: true}, Entries: noEntries},
			&tables.AlterTable{Command: &fsm.Rename{Table: "unused", To: "recipients"}},
		} {
			dropRecipients()
			if notice := onlyNotice(t, receiver.submit(createEmpty)); !strings.HasSuffix(notice, wantAdvice) {
				t.Errorf("%+v: got %q, want the advice %q", createEmpty, notice, wantAdvice)
			}
		}

		dropRecipients()
		importOneEntry := &tables.ImportTable{Table: "recipients", Entries: opstest.Pairs("ann@example.com", "OK")}
		if notices := receiver.submit(importOneEntry).Notices; len(notices) > 0 {
			t.Errorf("an import with an entry gets the notices %q, want none", notices)
		}
	})
}

// onlyNotice returns the notice of a review, which must have exactly one.
func onlyNotice(t *testing.T, review api.Review) string {
	t.Helper()
	if len(review.Notices) != 1 {
		t.Fatalf("the notices are %q, want one", review.Notices)
	}
	return review.Notices[0]
}

// TestChange_EmptyTableBesideOthers ensures that a table which has had recipients, aliases or domains gets the notice even if its
// parameter has further tables, and that a table of another kind does not.
func TestChange_EmptyTableBesideOthers(t *testing.T) {
	const mainCF = `relay_recipient_maps = proxy:raft:recipients proxy:raft:partners
virtual_alias_maps = texthash:$config_directory/virtual proxy:raft:more_aliases
relay_domains = example.com proxy:raft:more_domains
sender_bcc_maps = proxy:raft:bcc_copies
`
	testkit.Simulate(t, func(t *testing.T) {
		receiver := startRelays(t, mainCF)[0]
		for table, wantsNotice := range map[string]bool{
			"partners":       true,
			"more_aliases":   true,
			"more_domains":   true,
			"bcc_copies":     false,
			"not_in_main_cf": false,
		} {
			receiver.submit(&tables.ImportTable{Table: table, Entries: opstest.Pairs("example.org", "OK")})
			opstest.Alter(t, tables.Node{Node: receiver.node.Node}, &fsm.Drop{Table: table})
			notices := strings.Join(receiver.submit(createTable(table)).Notices, "\n")
			if strings.Contains(notices, "table restore "+table) != wantsNotice {
				t.Errorf("%s: got the notices %q; should they suggest a restore? %t", table, notices, wantsNotice)
			}
		}
	})
}

// TestChange_EmptyTableAfterRename ensures that an empty table gets the notice if it takes the place of one that was renamed.
func TestChange_EmptyTableAfterRename(t *testing.T) {
	const mainCF = "relay_recipient_maps = proxy:raft:recipients proxy:raft:partners\n"
	testkit.Simulate(t, func(t *testing.T) {
		receiver := startRelays(t, mainCF)[0]
		receiver.submit(&tables.ImportTable{Table: "partners", Entries: opstest.Pairs("ann@example.org", "OK")})
		opstest.Alter(t, tables.Node{Node: receiver.node.Node}, &fsm.Rename{Table: "partners", To: "former"})

		const wantAdvice = "table rename former partners"
		if notice := onlyNotice(t, receiver.submit(createTable("partners"))); !strings.HasSuffix(notice, wantAdvice) {
			t.Errorf("got %q, want the advice %q", notice, wantAdvice)
		}
	})
}
