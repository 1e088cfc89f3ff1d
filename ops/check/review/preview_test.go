package review_test

// These tests check what a dry run and its change say about whole domains. startRelays starts one node for each text, which it adds to a
// common main.cf. That hosts example.com, with the mailboxes ann@ and bob@, and checks senders against the table "access".

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

func writeEntry(table, key, value string) *tables.WriteEntry {
	return &tables.WriteEntry{Table: table, Key: []byte(key), Value: []byte(value)}
}

// TestChange_BlocksOwnSenders ensures that a dry run and its change have the same notice, which names only the relay that stops the users,
// and that even the policy "refuse" lets the change pass.
func TestChange_BlocksOwnSenders(t *testing.T) {
	const (
		blocksAll      = "mynetworks = 192.0.2.0/24\n"
		blocksExternal = blocksAll + "smtpd_sender_restrictions = permit_mynetworks, check_sender_access proxy:raft:access\n"
	)
	testkit.Simulate(t, func(t *testing.T) {
		relays := startRelays(t, blocksExternal, blocksAll)
		receiver := relays[0]
		receiver.setPolicy("access", dict.RefuseProblems)
		wantNotices(t, receiver.submit(writeEntry("access", "ann@example.com", "REJECT")), 0)

		block := writeEntry("access", "com", "REJECT")
		planned := receiver.dryRun(block)
		committed := receiver.submit(block)
		if len(committed.Notices) != 1 || !slices.Equal(planned.Notices, committed.Notices) {
			t.Fatalf("the dry run has the notices %q, and the change %q; want the same one", planned.Notices, committed.Notices)
		}
		notice := committed.Notices[0]
		if !strings.Contains(notice, "users in example.com:") || !strings.Contains(notice, "(on "+relays[1].node.Name()+")") {
			t.Errorf("got %q, want the domain and the second relay", notice)
		}
		effects := planned.Preview.Effects
		if len(effects) != 1 || effects[0].Address != "example.com" || effects[0].Caution != api.BlocksDomain {
			t.Errorf("the preview has the effects %+v, want one for the blocked domain", effects)
		}
	})
}

// TestPreview_NextHop ensures that the preview of a domain's next hop traces mail that takes it, whether or not the domain is hosted.
func TestPreview_NextHop(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		receiver := startRelays(t, "")[0]
		for domain, wantAddress := range map[string]string{"example.com": "ann@example.com", "far.example": "anyaddress@far.example"} {
			routes := receiver.dryRun(writeEntry("transport", domain, "smtp:[new.test]")).Preview.Routes
			showsNewHop := func(route api.PreviewRoute) bool {
				return route.Address == wantAddress && strings.HasPrefix(route.Before, "Accepted") && strings.Contains(route.After, "new.test")
			}
			if !slices.ContainsFunc(routes, showsNewHop) {
				t.Errorf("%s: got %+v, want the new route of %s", domain, routes, wantAddress)
			}
		}
	})
}

// TestPreview_Sample ensures that a preview says so if it has no room for the routes of all changed addresses.
func TestPreview_Sample(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		receiver := startRelays(t, "")[0]
		for count, wantSample := range map[int]bool{1: false, 5: false, 6: true} {
			var pairs []string
			for i := range count {
				pairs = append(pairs, fmt.Sprintf("new%d@example.com", i), "ann@example.com")
			}
			merge := &tables.ImportTable{Table: "aliases", Options: tables.ImportOptions{Merge: true}, Entries: opstest.Pairs(pairs...)}
			if preview := receiver.dryRun(merge).Preview; preview.MoreRoutes != wantSample {
				t.Errorf("%d aliases: MoreRoutes is %v beside %d routes", count, preview.MoreRoutes, len(preview.Routes))
			}
		}
	})
}

// TestPreview_Blocked ensures that a route is marked if an access table stops its mail, but not if its address is merely unknown or foreign.
func TestPreview_Blocked(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		receiver := startRelays(t, "smtpd_recipient_restrictions = check_recipient_access proxy:raft:access\n")[0]
		for _, action := range []string{"REJECT", "DEFER", "DISCARD", "DUNNO"} {
			receiver.submit(writeEntry("access", "dave@example.com", action))
			routes := receiver.dryRun(writeEntry("aliases", "dave@example.com", "bob@example.com")).Preview.Routes
			if len(routes) == 0 || routes[0].Blocked != (action != "DUNNO") {
				t.Errorf("%s: got %+v", action, routes)
			}
		}
		for _, change := range []*tables.WriteEntry{
			writeEntry("aliases", "ann@far.example", "ann@new.example"),
			writeEntry("transport", "nobody@example.com", "smtp:[new.test]"),
		} {
			if routes := receiver.dryRun(change).Preview.Routes; len(routes) == 0 || routes[0].Blocked {
				t.Errorf("%s: got %+v", change.Key, routes)
			}
		}
	})
}

// TestChange_OnAllRelays ensures that a problem says whether it spares a relay. A node without Postfix is none.
func TestChange_OnAllRelays(t *testing.T) {
	for secondNode, want := range map[string]bool{"": true, noPostfix: true, "virtual_alias_maps =\n": false, unreadable: false} {
		testkit.Simulate(t, func(t *testing.T) {
			problems := startRelays(t, "", secondNode)[0].submit(writeEntry("aliases", "new@example.com", "gone@example.com")).Problems
			if len(problems) != 1 || problems[0].OnAllRelays != want {
				t.Errorf("beside %q: got %+v", secondNode, problems)
			}
		})
	}
}
