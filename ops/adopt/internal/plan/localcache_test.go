package plan

import (
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
)

// hostWithCaches returns a relay without a record whose Postfix has the usual defaults, followed by some lines of configuration.
func hostWithCaches(t *testing.T, config ...string) *observe.Host {
	defaults := []string{
		"default data_directory = /data",
		"default default_database_type = hash",
		"default address_verify_map = btree:$data_directory/verify_cache",
		"default postscreen_cache_map = btree:$data_directory/postscreen_cache",
	}
	return testRelay{config: append(defaults, config...)}.host(t)
}

// TestForRevert_ProposesDefaultCache ensures that the destination of a cache has the type with which Postfix has created that file.
func TestForRevert_ProposesDefaultCache(t *testing.T) {
	for name, test := range map[string]struct {
		config []string
		want   string
	}{
		"verify": {
			config: []string{"address_verify_map = proxy:raft:c"},
			want:   "btree:/data/verify_cache",
		},
		"postscreen, through another parameter": {
			config: []string{"mine = proxy:raft:c", "postscreen_cache_map = $mine"},
			want:   "btree:/data/postscreen_cache",
		},
		"the cache of one service": {
			config: []string{"service 2525 inet n - n - 1 postscreen -o postscreen_cache_map=proxy:raft:c"},
			want:   "btree:/data/c",
		},
		"a cache without a default": {
			config: []string{"smtp_sasl_auth_cache_name = proxy:raft:c"},
			want:   "btree:/data/c",
		},
		"a default with a configurable type": {
			config: []string{
				"default address_verify_map = $default_cache_db_type:$data_directory/verify_cache",
				"default_cache_db_type = lmdb",
				"address_verify_map = proxy:raft:c",
			},
			want: "lmdb:/data/verify_cache",
		},
		"no cache": {
			config: []string{"transport_maps = proxy:raft:c"},
			want:   "hash:/etc/postfix/c",
		},
	} {
		host := hostWithCaches(t, test.config...)
		_, err := ForRevert(host, Options{})
		adopttest.WantError(t, name, err, "--name "+test.want+"=c")
		_, err = ForRevert(host, Options{})
		adopttest.WantError(t, name+", as recorded", err, "--name "+test.want+"=c")
	}
}

// TestForRevert_CacheKeepsProxy ensures that a cache from --name has "proxy:" and its approval exactly where Postfix needs them.
func TestForRevert_CacheKeepsProxy(t *testing.T) {
	const (
		firstScreen  = "service smtp inet n - n - 1 postscreen"
		secondScreen = "service 2525 inet n - n - 1 postscreen"
	)
	for _, test := range []struct {
		parameter    string
		services     []string
		want         string
		wantApproval string
	}{
		{parameter: "address_verify_map", want: "btree:/c"},
		{parameter: "postscreen_cache_map", services: []string{firstScreen}, want: "btree:/c"},
		{parameter: "postscreen_cache_map", services: []string{firstScreen, secondScreen}, want: "proxy:btree:/c", wantApproval: "proxy:btree:/c"},
		{parameter: "smtp_sasl_auth_cache_name", want: "proxy:btree:/c", wantApproval: "proxy:btree:/c"},
		{parameter: "lmtp_sasl_auth_cache_name", want: "proxy:btree:/c", wantApproval: "proxy:btree:/c"},
	} {
		config := append(test.services, test.parameter+" = proxy:raft:c", "proxy_write_maps = proxy:raft:c")
		revert, err := ForRevert(hostWithCaches(t, config...), Options{Names: map[string]string{"btree:/c": "c"}})
		adopttest.Must(t, err)

		values := revert.Wanted().Values
		adopttest.WantEqual(t, test.parameter, values[test.parameter], test.want)
		adopttest.WantEqual(t, test.parameter+": proxy_write_maps", values["proxy_write_maps"], test.wantApproval)
	}
}
