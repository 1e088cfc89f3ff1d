package settings

// This file finds the caches of verify(8) and postscreen(8) that have no size limit, or whose old entries are never removed.
//
// Either the daemon scans its cache at an interval, or the raft table has expire-after. A site that shares a cache sets the interval to 0.
// So nothing removes entries if the table lacks expire-after, or if the cache later returns to a local file.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/cachesettings"
)

// UnlimitedCaches returns a notice for each of the named tables, or of all, in which Postfix keeps a cache that has no max-entries.
// suggested is a limit that suits the memory of the cluster. It also points out the caches whose old entries are never removed. Mail flows
// either way, so these are no problems.
func UnlimitedCaches(site *model.Site, tables model.Tables, names []string, suggested int64) []string {
	var notices []string
	for _, name := range slices.Sorted(maps.Keys(site.Uses)) {
		isCache := slices.ContainsFunc(site.Uses[name], func(use model.Use) bool { return use.Write })
		isSelected := len(names) == 0 || slices.Contains(names, name)
		if !isCache || !isSelected {
			continue
		}
		table := tables(name)
		if table == nil || table.Settings.MaxEntries > 0 {
			continue
		}
		notice := fmt.Sprintf("the cache %s has no size limit, so a flood of clients could fill the memory that the other tables need; "+
			"run: postraft table set %s --max-entries %d", name, name, suggested)
		notices = append(notices, notice)
	}
	return append(notices, uncleanedCaches(site, tables, names)...)
}

// A daemonCache is the cache of one verify(8) or postscreen(8) service.
type daemonCache struct {
	table     string // as Postfix names it
	raftTable string // empty for a local table
	interval  string // the name of the parameter for the cleanup interval
	isScanned bool   // that interval is not 0
}

// uncleanedCaches returns a notice for each cache that nothing cleans up, among the named raft tables or among all raft and local tables.
func uncleanedCaches(site *model.Site, tables model.Tables, names []string) []string {
	caches := daemonCaches(site)
	var notices []string
	for _, cache := range caches {
		isSelected := len(names) == 0 || slices.Contains(names, cache.raftTable)
		if !isSelected || cache.isScanned {
			continue
		}
		if cache.raftTable == "" {
			notices = append(notices, localCacheNotice(cache))
			continue
		}
		table := tables(cache.raftTable)
		if table != nil && table.Settings.ExpireAfter == 0 && !isScannedByAny(caches, cache.raftTable) {
			notices = append(notices, sharedCacheNotice(cache))
		}
	}
	slices.Sort(notices)
	return slices.Compact(notices)
}

func localCacheNotice(cache daemonCache) string {
	return fmt.Sprintf("nothing cleans up the local cache %s, because %s is 0; remove that setting from the relays with this cache",
		cache.table, cache.interval)
}

func sharedCacheNotice(cache daemonCache) string {
	return fmt.Sprintf("nothing expires or cleans up the cache %s, because it has no expire-after and %s is 0; "+
		"run: postraft table set %s --expire-after %s",
		cache.raftTable, cache.interval, cache.raftTable, dict.FormatDuration(cachesettings.Lifetime))
}

// isScannedByAny reports whether a daemon cleans up a raft table. One is enough for all relays.
func isScannedByAny(caches []daemonCache, raftTable string) bool {
	return slices.ContainsFunc(caches, func(cache daemonCache) bool { return cache.raftTable == raftTable && cache.isScanned })
}

func daemonCaches(site *model.Site) []daemonCache {
	var caches []daemonCache
	for _, instance := range site.Instances {
		for _, service := range instance.Config.Services() {
			var cache daemonCache
			switch service.Command() {
			case "verify":
				cache = daemonCache{table: service.Value("address_verify_map"), interval: "address_verify_cache_cleanup_interval"}
			case "postscreen":
				cache = daemonCache{table: service.Value("postscreen_cache_map"), interval: "postscreen_cache_cleanup_interval"}
			}
			// A memcached server expires entries itself, and memcache_table(5) requires the interval 0.
			if cache.table == "" || strings.HasPrefix(dict.TrimProxy(cache.table), "memcache:") {
				continue
			}
			cache.raftTable = instance.RaftTable(cache.table)
			cache.isScanned = strings.TrimRight(service.Value(cache.interval), "smhdw") != "0"
			caches = append(caches, cache)
		}
	}
	return caches
}
