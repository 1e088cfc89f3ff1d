package server

import (
	"strings"
	"testing"

	"postraft/ops/api"
)

// TestAPI_NewDomainMentionsReload ensures that exactly the changes that add a hosted domain warn of the cache of smtpd(8).
func TestAPI_NewDomainMentionsReload(t *testing.T) {
	simulate(t, testAPINewDomainMentionsReload)
}

func testAPINewDomainMentionsReload(t *testing.T) {
	_, r := newSiteDeskWith(t, "virtual_alias_domains = $virtual_alias_maps")
	for _, test := range []struct {
		table, key, value string
		warns             bool
	}{
		{table: "domains", key: "shop.example.net", value: "OK", warns: true},
		{table: "domains", key: "shop.example.net", value: "yes"},
		{table: "aliases", key: "blog.example.net", value: "anything", warns: true},
		{table: "aliases", key: "sales@blog.example.net", value: "bob@example.com"},
		{table: "aliases", key: "john.doe", value: "bob@example.com"},
		{table: "access", key: "spam.example", value: "REJECT"},
	} {
		status, _, header := r.do("PUT", entryPath(test.table, test.key), `{"value":"`+test.value+`"}`)
		warning := header.Get(api.WarningHeader)
		if status != 200 || strings.Contains(warning, "postfix reload") != test.warns {
			t.Errorf("%+v: status %d, warning %q", test, status, warning)
		}
	}
}
