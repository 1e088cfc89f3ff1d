package review_test

import (
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// TestChange_EmptiedDomain ensures that a change gets a notice if and only if it deletes the last recipients of a hosted domain.
func TestChange_EmptiedDomain(t *testing.T) {
	const mainCF = "relay_recipient_maps = proxy:raft:recipients proxy:raft:unused\nvirtual_alias_domains = alias.example\n"
	put := func(table, key, value string) tables.Edit {
		return tables.Edit{Table: table, Key: []byte(key), Value: []byte(value)}
	}
	remove := func(table, key string) tables.Edit {
		return tables.Edit{Table: table, Key: []byte(key)}
	}
	removeEve := remove("recipients", "eve@other.example") // She is the only recipient of her domain, beside one alias.

	for name, test := range map[string]struct {
		setup  []tables.Edit
		change []tables.Edit
		want   string // the domains in the notice; empty for no notice
	}{
		"the last mailbox": {change: []tables.Edit{removeEve}, want: "other.example"},
		"two domains": {
			change: []tables.Edit{remove("recipients", "ann@example.com"), remove("recipients", "bob@example.com"), removeEve},
			want:   "example.com, other.example",
		},
		"a mailbox with an alias to itself": {
			setup:  []tables.Edit{put("aliases", "eve@other.example", "eve@other.example")},
			change: []tables.Edit{removeEve},
			want:   "other.example",
		},
		"only a subdomain remains": {
			setup:  []tables.Edit{put("recipients", "eve@sub.other.example", "OK")},
			change: []tables.Edit{removeEve},
			want:   "other.example",
		},
		"the catch-all of an alias domain": {
			setup:  []tables.Edit{put("aliases", "@alias.example", "ann@example.com")},
			change: []tables.Edit{remove("aliases", "@alias.example")},
			want:   "alias.example",
		},
		"another mailbox remains":     {change: []tables.Edit{remove("recipients", "bob@example.com")}},
		"the last alias":              {change: []tables.Edit{remove("aliases", "partner@other.example")}},
		"the domain is removed too":   {change: []tables.Edit{removeEve, remove("domains", "other.example")}},
		"another table has a mailbox": {change: []tables.Edit{removeEve, put("unused", "fay@other.example", "OK")}},
		"a catch-all takes the mail":  {change: []tables.Edit{removeEve, put("aliases", "@other.example", "ann@example.com")}},
		"the mailbox is forwarded":    {change: []tables.Edit{removeEve, put("aliases", "eve@other.example", "ann@example.com")}},
		"a foreign domain": {
			setup:  []tables.Edit{put("recipients", "eve@foreign.example", "OK")},
			change: []tables.Edit{remove("recipients", "eve@foreign.example")},
		},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				relay := startRelays(t, mainCF)[0]
				if test.setup != nil {
					relay.submit(&tables.EditEntries{Edits: test.setup})
				}
				notices := strings.Join(relay.submit(&tables.EditEntries{Edits: test.change}).Notices, "\n")
				if test.want == "" && notices != "" || test.want != "" && !strings.Contains(notices, "recipients of "+test.want+", which") {
					t.Errorf("the notices are %q, want one only for %q", notices, test.want)
				}
			})
		})
	}
}

// TestChange_EmptiedDomainIsNotRefused ensures that an incomplete import passes even the strictest policy, with the notice of its dry run.
func TestChange_EmptiedDomainIsNotRefused(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		relay := startRelays(t, "")[0]
		relay.setPolicy("recipients", dict.RefuseProblems)
		incomplete := func() tables.Operation {
			return &tables.ImportTable{Table: "recipients", Entries: opstest.Pairs("ann@example.com", "OK", "bob@example.com", "OK")}
		}
		previewed := onlyNotice(t, relay.dryRun(incomplete()))
		if notice := onlyNotice(t, relay.submit(incomplete())); notice != previewed || !strings.Contains(notice, "other.example") {
			t.Errorf("the notice is %q, and that of the dry run %q", notice, previewed)
		}
	})
}
