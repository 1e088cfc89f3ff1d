package mta_test

import (
	"slices"
	"strings"
	"testing"

	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
)

// TestSetup_RaftTableUses ensures that each place in which Postfix reads a table is found, also if the catalog lacks it, and that
// variables and approvals do not count.
func TestSetup_RaftTableUses(t *testing.T) {
	config := conf.Load(conf.Source{
		MasterCF: "submission inet n - n - - smtpd -o smtpd_sender_login_maps=proxy:raft:virtual\n",
		Parameters: map[string]string{
			"my_aliases":                "proxy:raft:virtual",
			"virtual_alias_maps":        "hash:/etc/postfix/own, proxy:raft:virtual",
			"proxy_read_maps":           "proxy:raft:virtual proxy:raft:unused",
			"future_maps":               "proxy:raft:virt",
			"alias_maps":                "hash:/mirror",
			"smtpd_restriction_classes": "insiders",
			"insiders":                  "Check_Client_Access unionmap:{proxy:raft:clients, inline:{a=OK}}",
			"smtpd_sender_restrictions": "permit_mynetworks proxy:raft:senders check_ccert_access { proxy:raft:certs, { a = b } }",

			"postraft_migration_read_maps":  "proxy:raft:virtual proxy:raft:coming",
			"postraft_migration_write_maps": "proxy:raft:cache",
		},
	})
	setup := mta.Setup{Config: config, Mirrors: map[string]string{"hash:/mirror": "local"}}

	var got []string
	for table, uses := range setup.RaftTableUses() {
		for _, use := range uses {
			got = append(got, strings.TrimSpace(table+" "+use.Parameter+" "+use.Restriction))
		}
	}
	slices.Sort(got)
	want := []string{
		"certs smtpd_sender_restrictions check_ccert_access",
		"clients insiders check_client_access",
		"local alias_maps",
		"senders smtpd_sender_restrictions check_sender_access",
		"virt future_maps",
		"virtual smtpd_sender_login_maps",
		"virtual virtual_alias_maps",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

// TestSetup_UsesAmongEmptyTables ensures that a unionmap is empty if all its members are, and a pipemap if one of them is.
func TestSetup_UsesAmongEmptyTables(t *testing.T) {
	for value, wantUse := range map[string]bool{
		"unionmap:{proxy:raft:new}":                                         true,
		"proxy:unionmap:{raft:new, raft:empty}":                             true,
		"unionmap:{proxy:raft:new, proxy:raft:full}":                        false,
		"unionmap:{proxy:raft:new} hash:/file":                              false,
		"pipemap:{proxy:raft:new, static:x}":                                true,
		"pipemap:{proxy:raft:full, proxy:raft:new}":                         true,
		"pipemap:{unionmap:{proxy:raft:new, hash:/file}, static:x}":         false,
		"unionmap:{pipemap:{hash:/file, proxy:raft:new}, proxy:raft:empty}": true,
		"proxy:raft:new unionmap:{proxy:raft:empty}":                        true,
		"proxy:raft:empty":                                                  false,
	} {
		config := conf.Load(conf.Source{Parameters: map[string]string{"virtual_mailbox_maps": value}})
		uses := mta.Setup{Config: config}.UsesAmongEmptyTables("new", func(table string) bool { return table == "empty" })
		if (len(uses) > 0) != wantUse {
			t.Errorf("%s: got %+v", value, uses)
		}
	}
}
