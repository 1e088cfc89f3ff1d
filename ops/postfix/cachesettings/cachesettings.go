// Package cachesettings chooses the limits of a new raft table in which Postfix keeps a cache.
//
// Anybody who can connect to a relay can add entries to such a table. Without a limit, a flood of clients would use up max_table_bytes, and
// the operator could no longer add an alias.
package cachesettings

import "postraft/dict"

const (
	// Lifetime exceeds the default lifetime of any cache entry in Postfix. The longest is smtp_sasl_auth_cache_time, with 90 days.
	Lifetime = 92 * dict.Day

	// memoryShare is the fraction of the free memory that one cache may fill. A site has up to three caches.
	memoryShare = 8

	// entryBytes is the memory of a large entry: an address, with the reply of its mailbox server.
	entryBytes = 400

	minEntries     = 100
	maxEntries     = 1_000_000
	defaultEntries = 50_000 // suits an agent with 1 GB of memory
)

// New returns the settings of a new cache. The tables of the cluster take usedBytes, and may take limitBytes, which is 0 if it is unknown.
func New(usedBytes, limitBytes int64) dict.Settings {
	if limitBytes == 0 {
		return dict.Settings{ExpireAfter: Lifetime, MaxEntries: defaultEntries}
	}
	// The settings last, whereas the operator will make room in tables that are nearly full.
	freeBytes := max(limitBytes-usedBytes, limitBytes/10)
	entries := freeBytes / memoryShare / entryBytes
	entries = min(max(entries, minEntries), maxEntries)
	return dict.Settings{ExpireAfter: Lifetime, MaxEntries: roundDown(entries)}
}

// roundDown keeps only the first digit of a number, so that 83,886 becomes 80,000.
func roundDown(number int64) int64 {
	unit := int64(1)
	for number >= 10*unit {
		unit *= 10
	}
	return number / unit * unit
}
