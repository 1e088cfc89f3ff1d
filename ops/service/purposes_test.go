package service_test

import (
	"slices"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/opstest"
)

// TestPurposes_Caches checks which tables Purposes reports as caches of Postfix. A table in main.cf is a cache if only cache parameters use
// it, whatever its settings. For a table that is not in main.cf, the settings decide.
func TestPurposes_Caches(t *testing.T) {
	t.Parallel()
	const mainCF = `address_verify_map = proxy:raft:verify
postscreen_cache_map = proxy:raft:both
relocated_maps = proxy:raft:both, proxy:raft:moved
`
	cacheSettings := dict.Settings{ExpireAfter: dict.Day, WriteDeadline: dict.CacheWriteDeadline} // like a table that verify(8) has created
	cases := []struct {
		table     string
		use       string // what mainCF does with the table
		settings  dict.Settings
		wantCache bool
	}{
		{table: "verify", use: "as a cache", settings: dict.Settings{}, wantCache: true},
		{table: "both", use: "as a cache and for mail", settings: cacheSettings, wantCache: false},
		{table: "moved", use: "for mail", settings: cacheSettings, wantCache: false},
		{table: "unused", use: "nowhere", settings: cacheSettings, wantCache: true},
	}
	site := newSite(t, mainCF)
	for _, test := range cases {
		opstest.Alter(t, site.node, &fsm.Create{Table: test.table, Type: dict.TypeHash, Settings: test.settings})
	}

	purposes, err := site.Purposes(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var caches []string
	for _, purpose := range purposes {
		if purpose.IsCache {
			caches = append(caches, purpose.Table)
		}
	}
	for _, test := range cases {
		if isCache := slices.Contains(caches, test.table); isCache != test.wantCache {
			t.Errorf("table %s, used %s: IsCache is %t, want %t", test.table, test.use, isCache, test.wantCache)
		}
	}
	if want := []string{"unused", "verify"}; !slices.Equal(caches, want) {
		t.Errorf("the list of all caches is %q, want %q", caches, want)
	}
}
