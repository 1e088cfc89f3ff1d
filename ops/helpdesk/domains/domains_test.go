package domains_test

import (
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/helpdesk/domains"
	"postraft/ops/tables"
)

// newSite returns a site whose table "routes" is both transport_maps and relay_domains, and whose table "synced" is read-only.
func newSite() domains.Site {
	keys := map[string][]string{
		"aliases":    {"alias.example", "a@alias.example", "@alias.example", "a@relay.example", "abuse@new.example", "root"},
		"routes":     {"relay.example"},
		"recipients": {"b@relay.example", "b@sub.relay.example"},
		"synced":     {"c@relay.example"},
		"outbound":   {"far.example"},
	}
	classes := map[string]domains.Class{
		"alias.example":     domains.Alias,
		"relay.example":     domains.Relay,
		"sub.relay.example": domains.Relay,
		"main.example":      domains.Relay,
	}
	return domains.Site{
		Tables: map[string][]string{
			"virtual_alias_maps":    {"aliases"},
			"virtual_alias_domains": {"aliases"},
			"mydestination":         {"aliases"},
			"relay_domains":         {"routes"},
			"transport_maps":        {"routes", "outbound"},
			"relay_recipient_maps":  {"synced", "recipients"},
		},
		Configured: []string{"main.example"},
		Entries: func(table string) iter.Seq2[[]byte, []byte] {
			return func(yield func(key, value []byte) bool) {
				for _, key := range keys[table] {
					if !yield([]byte(key), []byte("value")) {
						return
					}
				}
			}
		},
		Item: func(table string, key []byte) dict.Item {
			if !slices.Contains(keys[table], string(key)) {
				return dict.Item{}
			}
			return dict.PlainItem([]byte("value"))
		},
		Writable: func(table string) bool { return table != "synced" },
		Classify: func(domain string) domains.Class { return classes[domain] },
	}
}

// describe returns "TABLE KEY VALUE" for each edit, without the value for a deletion.
func describe(edits []tables.Edit) []string {
	var lines []string
	for _, edit := range edits {
		lines = append(lines, strings.TrimSpace(fmt.Sprintf("%s %s %s", edit.Table, edit.Key, edit.Value)))
	}
	return lines
}

// TestSite_List ensures that the list counts the addresses of each domain, and omits local names and mere transports.
func TestSite_List(t *testing.T) {
	want := []domains.Domain{
		{Name: "alias.example", Aliases: 2},
		{Name: "main.example"},
		{Name: "new.example", Aliases: 1},
		{Name: "relay.example", Aliases: 1, Recipients: 2},
		{Name: "sub.relay.example", Recipients: 1},
	}
	if got := newSite().List(); !slices.Equal(got, want) {
		t.Errorf("got %+v", got)
	}
}

// TestSite_Add ensures that each new entry goes to the first writable table, and that none replaces another.
func TestSite_Add(t *testing.T) {
	edits, err := newSite().Add(domains.Addition{
		Domain:       "new.example",
		Class:        domains.Relay,
		Postmaster:   "ann@example.com",
		Transport:    "smtp:[inside]",
		AnyRecipient: true,
	})
	want := []string{"routes new.example smtp:[inside]", "recipients @new.example OK", "aliases postmaster@new.example ann@example.com"}
	if got := describe(edits); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v", got, err)
	}
	for _, edit := range edits {
		if edit.If != fsm.IfAbsent {
			t.Errorf("%s could replace a concurrent write", edit.Key)
		}
	}
}

// TestSite_AddRefusals ensures that a domain can be added unless it is listed itself, or its class has no writable table.
func TestSite_AddRefusals(t *testing.T) {
	site := newSite()
	for _, domain := range []string{"alias.example", "relay.example", "main.example"} {
		if _, err := site.Add(domains.Addition{Domain: domain, Class: domains.Relay}); !api.HasKind(err, api.Exists) {
			t.Errorf("%s: %v", domain, err)
		}
	}
	if _, err := site.Add(domains.Addition{Domain: "sub.relay.example", Class: domains.Relay}); err != nil {
		t.Errorf("a subdomain of a relay domain: %v", err)
	}
	if _, err := site.Add(domains.Addition{Domain: "new.example", Class: domains.Mailbox}); !api.HasKind(err, api.Refused) {
		t.Errorf("a class without a table: %v", err)
	}
	if got := site.AddableClasses(); !slices.Equal(got, []domains.Class{domains.Alias, domains.Relay}) {
		t.Errorf("the addable classes are %q", got)
	}
}

// TestSite_Removal ensures that a removal spares subdomains and read-only tables, and tells whether the domain stays hosted.
func TestSite_Removal(t *testing.T) {
	site := newSite()
	edits, err := site.Removal("relay.example")
	want := []string{"aliases a@relay.example", "recipients b@relay.example", "routes relay.example"}
	if got := describe(edits); err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v", got, err)
	}

	for domain, want := range map[string]bool{
		"relay.example":     false,
		"far.example":       false,
		"sub.relay.example": true,
		"main.example":      true,
	} {
		if got := site.StaysHosted(domain); got != want {
			t.Errorf("StaysHosted(%s) = %v", domain, got)
		}
	}
}
