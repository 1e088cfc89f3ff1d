package plan

import (
	"path/filepath"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/usage"
	"postraft/ops/internal/postfix/catalog"
)

// A revert replaces a shared cache, such as proxy:raft:verify_cache, by a local one. If the relay has no record of the cache that it had
// before, this file chooses one that Postfix can open:
//
//	address_verify_map = btree:/var/lib/postfix/verify_cache
//
// A revert does not write the file of a cache, so the one from before the migration is usually still there. Both hash: and btree: would
// open verify_cache.db, and with the wrong type the daemon exits and all mail is deferred. The type must therefore be Postfix's default for
// a cache, which differs from default_database_type.

// proposeCache returns the local table for a use of a shared cache. That is the default of its parameter in main.cf, if there is one.
// The cache of a single service gets a file of its own, because another service may hold the lock on the default one.
func proposeCache(settings *observe.Settings, use *Use, raftTable string) dict.Name {
	for _, parameter := range use.ReadThrough {
		isCacheInMainCF := parameter.Service == "" && catalog.Named(parameter.Name).Values == catalog.SharedCache
		if cache, hasDefault := defaultTable(settings, parameter.Name); hasDefault && isCacheInMainCF {
			return cache
		}
	}

	cache := dict.Name{Type: settings.DatabaseType(), Map: filepath.Join(settings.Value("data_directory"), raftTable)}
	if verifyCache, hasDefault := defaultTable(settings, "address_verify_map"); hasDefault {
		cache.Type = verifyCache.Type
	}
	return cache
}

// defaultTable returns the table that Postfix uses for a parameter that main.cf does not set.
func defaultTable(settings *observe.Settings, param string) (table dict.Name, exists bool) {
	expanded, isExpanded := settings.Expand(settings.Parameter(param).Default)
	table, err := dict.ParseName(expanded)
	if err != nil || !isExpanded {
		return dict.Name{}, false
	}
	return usage.WithAvailableType(settings, table), true
}

// proxiedCaches returns the local caches that need "proxy:", with that prefix, by raft table. names is Options.Names, in which the command
// line cannot express the prefix.
func proxiedCaches(tables usage.Tables, names map[string]string) map[string]string {
	caches := map[string]string{}
	for local, raftTable := range names {
		shared := tables.Named(dict.RaftType + ":" + raftTable)
		if shared != nil && hasSeveralWriters(shared) {
			caches[raftTable] = "proxy:" + dict.TrimProxy(local)
		}
	}
	return caches
}

// hasSeveralWriters reports whether a table is a cache that only proxymap(8) can open for all its processes. smtp(8) and lmtp(8) exit
// unless their cache has "proxy:", and a second postscreen(8) exits because the first has locked the file.
func hasSeveralWriters(table *usage.Found) bool {
	postscreens := map[string]bool{} // by the name of the service
	for _, use := range table.Uses {
		for _, parameter := range use.ReadThrough {
			if strings.HasSuffix(parameter.Name, "_sasl_auth_cache_name") {
				return true
			}
		}
		for _, service := range use.Services {
			if use.IsCache && service.Command() == "postscreen" {
				postscreens[service.Name] = true
			}
		}
	}
	return len(postscreens) > 1
}
