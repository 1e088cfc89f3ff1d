package plan

import (
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/usage"
	"postraft/ops/postfix/catalog"
)

// A cache is a table that Postfix's daemons write themselves. For example, verify(8) stores there which addresses exist.
//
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
	// ReadThrough has the parameter that names the cache, and those that refer to that one by $name.
	for _, parameter := range use.ReadThrough {
		if !isCacheParameterInMainCF(parameter) {
			continue
		}
		if cache, hasDefault := defaultTable(settings, parameter.Name); hasDefault {
			return cache
		}
	}

	cache := dict.Name{Type: settings.DatabaseType(), Map: filepath.Join(settings.Value("data_directory"), raftTable)}
	if verifyCache, hasDefault := defaultTable(settings, "address_verify_map"); hasDefault {
		cache.Type = verifyCache.Type
	}
	return cache
}

// isCacheParameterInMainCF is true for a parameter such as address_verify_map, unless it is an option -o of a service in master.cf.
func isCacheParameterInMainCF(parameter *observe.Parameter) bool {
	return parameter.Service == "" && catalog.Named(parameter.Name).Values == catalog.SharedCache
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

// proxiedCaches adds "proxy:" to those local caches from --name that need it, because that flag cannot express the prefix. For example:
//
//	raftByLocal   {"btree:/var/lib/postfix/auth": "auth"}
//	result        {"auth": "proxy:btree:/var/lib/postfix/auth"}
func proxiedCaches(tables usage.Tables, raftByLocal map[string]string) map[string]string {
	localByRaft := map[string]string{}
	for local, raftTable := range raftByLocal {
		shared := tables.Named(dict.RaftType + ":" + raftTable)
		if shared == nil {
			continue
		}
		if isSASLCache(shared.Uses) || isSharedByPostscreens(shared.Uses) {
			localByRaft[raftTable] = "proxy:" + dict.TrimProxy(local)
		}
	}
	return localByRaft
}

// isSASLCache reports whether smtp(8) or lmtp(8) stores failed logins in a table. Both exit unless that table has "proxy:".
func isSASLCache(uses []*Use) bool {
	namesSASLCache := func(parameter *observe.Parameter) bool {
		return strings.HasSuffix(parameter.Name, "_sasl_auth_cache_name")
	}
	return slices.ContainsFunc(uses, func(use *Use) bool { return slices.ContainsFunc(use.ReadThrough, namesSASLCache) })
}

// isSharedByPostscreens reports whether several postscreen(8) services write to a table. Without "proxy:", the first one locks the file,
// and the second one exits.
func isSharedByPostscreens(uses []*Use) bool {
	serviceNames := map[string]bool{}
	for _, use := range uses {
		for _, service := range use.Services {
			if use.IsCache && service.Command() == "postscreen" {
				serviceNames[service.Name] = true
			}
		}
	}
	return len(serviceNames) > 1
}
