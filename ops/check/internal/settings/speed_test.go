package settings_test

import (
	"strings"
	"testing"

	"postraft/ops/check/internal/checktest"
	"postraft/ops/check/internal/settings"
)

// TestSite_SlowTables ensures that only a table with a clear gain in its other form gets a notice.
func TestSite_SlowTables(t *testing.T) {
	const mirror = "pcre:/var/lib/postraft-mirrors/headers"
	for _, test := range []struct {
		table string
		rules int
		want  string
	}{
		{table: "proxy:raft:headers", rules: 20, want: "replace proxy:raft:headers by " + mirror},
		{table: "proxy:raft:headers", rules: 500},
		{table: mirror, rules: 500},
		{table: mirror, rules: 2000, want: "much faster with proxy:raft:headers"},
	} {
		opened, tables := checktest.Site{
			Params: checktest.Params{"header_checks": test.table},
			More:   checktest.Texts{"headers": strings.Repeat("/^X-Spam:/ REJECT\n", test.rules)},
		}.Open(t)
		got := settings.SlowTables(opened, tables.Table, []string{"headers"})
		if test.want == "" && len(got) > 0 || test.want != "" && (len(got) != 1 || !strings.Contains(got[0], test.want)) {
			t.Errorf("%s with %d rules: %q, want %q", test.table, test.rules, got, test.want)
		}
	}
}
