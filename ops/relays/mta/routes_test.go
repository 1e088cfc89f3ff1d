package mta

import (
	"slices"
	"testing"

	"postraft/dict"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route/conf"
)

// TestFindRoutes ensures that each way to name a transport is found, and that a default which serves no domain is not.
func TestFindRoutes(t *testing.T) {
	const masterCF = "smtp inet n - n - - smtpd\nrewrite unix - - n - - trivial-rewrite\nvirtual unix - n n - - virtual\n"
	values := map[string]string{"hash:/route": "virtual:", "hash:/other": "smtp:[Far.test]:25", "hash:/filter": "filter virtual:"}
	list := func(use catalog.Use) (Listing, bool) {
		value, exists := values[use.Table]
		entries := func(yield func(key, value []byte) bool) { yield([]byte("key"), []byte(value)) }
		return Listing{Type: dict.TypeHash, Entries: entries}, exists
	}
	for _, test := range []struct {
		parameter, value   string
		reaches, isUnknown bool
		nextHops           []string
	}{
		{parameter: "virtual_mailbox_domains", value: ""},
		{parameter: "virtual_mailbox_domains", value: "example.com", reaches: true},
		{parameter: "mailbox_transport", value: "virtual", reaches: true},
		{parameter: "relayhost", value: "[a.test]:587, virtual", nextHops: []string{"[a.test]:587", "virtual"}},
		{parameter: "transport_maps", value: "hash:/route", reaches: true},
		{parameter: "transport_maps", value: "hash:/other", nextHops: []string{"[far.test]:25"}},
		{parameter: "transport_maps", value: "inline:{a.test=smtp:,{b.test = virtual:}}", reaches: true},
		{parameter: "transport_maps", value: "pcre:{{/a/ smtp:}, { /b/ virtual: }}", reaches: true},
		{parameter: "transport_maps", value: "randmap:{smtp:, {virtual:}}", reaches: true},
		{parameter: "smtpd_client_restrictions", value: "check_client_access cidr:{{192.0.2.0/24 FILTER virtual:}}", reaches: true},
		{parameter: "smtpd_client_restrictions", value: "check_client_access regexp:{{/a b/ FILTER virtual:}}", reaches: true},
		{parameter: "smtpd_client_restrictions", value: "check_client_access regexp:{{/FILTER virtual:/ OK}}"},
		{parameter: "transport_maps", value: "mysql:/unlisted", isUnknown: true},
		{parameter: "smtpd_client_restrictions", value: "check_client_access hash:/filter", reaches: true},
		{parameter: "smtpd_client_restrictions", value: "check_client_access hash:/route"},
		{parameter: "smtpd_client_restrictions", value: "check_client_access mysql:/unlisted"},
	} {
		parameters := map[string]string{"virtual_transport": "virtual", test.parameter: test.value}
		config := conf.Load(conf.Source{Dir: "/nonexistent", Parameters: parameters, MasterCF: masterCF})
		routes := FindRoutes(config, list)
		if routes.Reach(config.Transport("virtual")) != test.reaches || routes.IsComplete == test.isUnknown ||
			!slices.Equal(routes.NextHops(), test.nextHops) {
			t.Errorf("%s = %s: got %+v", test.parameter, test.value, routes)
		}
	}
}

// TestHasAliasFormat ensures that, without a database, only a text that has no alias and is not built by newaliases counts as postmap's.
func TestHasAliasFormat(t *testing.T) {
	parameters := map[string]string{
		"mydestination":   "example.com",
		"local_transport": "local",
		"alias_maps":      "hash:/nonexistent/own, hash:/nonexistent/aliases",
		"alias_database":  "hash:/nonexistent/aliases",
	}
	config := conf.Load(conf.Source{Dir: "/nonexistent", Parameters: parameters, MasterCF: "local unix - n n - - local\n"})
	for _, test := range []struct {
		path, text string
		want       bool
	}{
		{path: "/nonexistent/own", text: "abuse ann\n"},
		{path: "/nonexistent/own", text: "root: ann\nabuse ann\n", want: true},
		{path: "/nonexistent/aliases", text: "abuse ann\n", want: true},
		{path: "/nonexistent/unused", text: "root: ann\n"},
	} {
		if got := HasAliasFormat(config, "hash:"+test.path, test.path, []byte(test.text)); got != test.want {
			t.Errorf("%s with %q: got %v", test.path, test.text, got)
		}
	}
}
