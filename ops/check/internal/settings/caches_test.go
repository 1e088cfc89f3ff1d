package settings_test

import (
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/check/internal/checktest"
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/settings"
	"postraft/ops/route/conf"
)

// gatewayWith returns an instance whose verify(8) and postscreen(8) both have a cache table and a cleanup interval.
func gatewayWith(t *testing.T, table, interval string) model.Description {
	config := conf.Load(conf.Source{
		Dir: "/nonexistent/postfix",
		Parameters: checktest.Params{
			"address_verify_map":                    table,
			"address_verify_cache_cleanup_interval": interval,
			"postscreen_cache_map":                  table,
		},
		MasterCF: "verify unix - - n - 1 verify\nsmtp inet n - n - 1 postscreen -o postscreen_cache_cleanup_interval=" + interval + "\n",
	})
	instance := checktest.Site{}.Instance(t)
	instance.Tracer.Config = config
	return instance
}

// TestSite_UncleanedCaches ensures that a cache gets a notice only if neither an expiry nor any relay removes its old entries.
func TestSite_UncleanedCaches(t *testing.T) {
	const shared = "proxy:raft:cache"
	for _, test := range []struct {
		table       string
		intervals   []string // one for each relay
		expireAfter time.Duration
		want        string
	}{
		{table: shared, intervals: []string{"0", "0s"}, want: "postraft table set cache --expire-after 92d"},
		{table: shared, intervals: []string{"0", "10h"}},
		{table: shared, intervals: []string{"0"}, expireAfter: time.Hour},
		{table: "btree:/var/cache", intervals: []string{"0", "10h"}, want: "the local cache btree:/var/cache"},
		{table: "btree:/var/cache", intervals: []string{"10h"}},
		{table: "memcache:/etc/cache.cf", intervals: []string{"0"}},
	} {
		var instances []model.Description
		for _, interval := range test.intervals {
			instances = append(instances, gatewayWith(t, test.table, interval))
		}
		site := model.NewSite(instances, nil)
		tableSettings := dict.Settings{MaxEntries: 100, ExpireAfter: test.expireAfter}
		tables := checktest.Version{"cache": fsm.DraftTable(&packed.Table{}, dict.TypeHash, tableSettings)}

		got := settings.UnlimitedCaches(site, tables.Table, nil, 100)
		if test.want == "" && len(got) > 0 {
			t.Errorf("%+v: false alarm: %q", test, got)
		}
		if test.want != "" && strings.Count(strings.Join(got, "\n"), test.want) != 2 {
			t.Errorf("%+v: got %q, want a notice for each daemon", test, got)
		}
		if got := settings.UnlimitedCaches(site, tables.Table, []string{"aliases"}, 100); len(got) > 0 {
			t.Errorf("%+v: the check of another table has %q", test, got)
		}
	}
}
