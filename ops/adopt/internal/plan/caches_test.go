package plan

import (
	"slices"
	"strings"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
)

// TestPlan_AdvisesSharedCache ensures that --caches is advised only for a cache that other relays share, and that would stay local here.
func TestPlan_AdvisesSharedCache(t *testing.T) {
	for name, test := range map[string]struct {
		table   string
		options Options
		want    []string
	}{
		"local":          {table: "btree:/var/v", want: []string{"btree:/var/v"}},
		"to be shared":   {table: "btree:/var/v", options: Options{Caches: true}},
		"already shared": {table: "proxy:raft:v"},
	} {
		host := adopttest.Host(t, "", "address_verify_map = "+test.table, "postscreen_cache_map = btree:/var/p")
		host.Agent.SharedCaches = []string{"address_verify_map"}
		p, err := New(host, test.options)
		adopttest.Must(t, err)

		var advised []string
		for _, table := range p.Tables {
			if slices.ContainsFunc(table.Advice, func(advice string) bool { return strings.Contains(advice, "add --caches") }) {
				advised = append(advised, table.Name.String())
			}
		}
		adopttest.WantList(t, name, advised, test.want)
	}
}
