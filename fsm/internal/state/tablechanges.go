package state

// The uncommitted tail of the log can have thousands of entries, for example after a flood of bans, so a lookup cannot try the table after
// each of them. Only an entry that concerns the key can change the answer. This file therefore files each entry under what it changes:
//
//	put ann@example.com in a hash table  byKey["ann@example.com"]
//	ban 192.0.2.0/24 in a cidr table     byNetwork[192.0.2.0/24]
//	new rules, or a large import         rewrites, which every lookup tries
//	create or drop the table             lastBlockingLogIndex, for which every lookup waits
//
// answercheck.go reads the result.

import (
	"net/netip"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm/internal/diff"
	"postraft/fsm/internal/table"
)

// maxIndexedKeys is how many keys of one log entry are indexed. An entry that changes more, such as a large import, counts as a rewrite,
// because the index would take more memory than the table.
const maxIndexedKeys = 4096

// tableChanges has the entries of a tail that may change an answer of one table.
type tableChanges struct {
	lastLogIndex uint64 // of the last such entry

	// lastBlockingLogIndex is that of the last entry for which all lookups wait, such as a drop. It is 0 if there is none.
	lastBlockingLogIndex uint64

	// These have the results of the entries that do not block, in the order of the log.
	byKey     map[string][]itemVersion        // for a hash table
	byNetwork map[netip.Prefix][]tableVersion // for the single networks of a cidr table
	rewrites  []tableVersion                  // for new rules and large imports, which may change any answer
}

type itemVersion struct {
	logIndex uint64
	item     dict.ItemView
}

type tableVersion struct {
	logIndex uint64
	table    *table.Table
}

func newTableChanges() *tableChanges {
	return &tableChanges{byKey: map[string][]itemVersion{}, byNetwork: map[netip.Prefix][]tableVersion{}}
}

// add records one log entry, which turns one version of the table into the next. A table that does not exist is nil.
func (c *tableChanges) add(logIndex uint64, before, after *table.Table) {
	if blocksAllLookups(before, after) {
		c.lastLogIndex = logIndex
		c.lastBlockingLogIndex = logIndex
		return
	}
	if !mayChangeAnswers(before, after) {
		return
	}
	c.lastLogIndex = logIndex

	version := tableVersion{logIndex: logIndex, table: after}
	keys, isIndexable := changedKeys(before, after)
	if !isIndexable {
		c.rewrites = append(c.rewrites, version)
		return
	}
	for key := range keys {
		if after.Type == dict.TypeCIDR {
			network, _ := pattern.ParseNetwork(key) // The state machine has verified the key.
			c.byNetwork[network] = append(c.byNetwork[network], version)
			continue
		}
		// The item is encoded to get a copy. Otherwise it would keep a part of each version of the table in memory.
		item, _ := dict.ViewItem(after.Item([]byte(key)).Encode())
		c.byKey[key] = append(c.byKey[key], itemVersion{logIndex: logIndex, item: item})
	}
}

// blocksAllLookups reports whether no lookup can be answered while it is unknown which of two versions of a table applies.
func blocksAllLookups(before, after *table.Table) bool {
	if before == nil || after == nil {
		return true
	}
	// The type decides which parts of an address Postfix looks up, and NoUTF8 how they are folded. If either differs, equal answers for
	// one key prove nothing.
	if before.Type != after.Type || before.Settings.NoUTF8 != after.Settings.NoUTF8 {
		return true
	}
	// A restarted node does not know the age of its tables, so it answers nothing from a table with max-staleness.
	return before.Settings.MaxStaleness == 0 && after.Settings.MaxStaleness > 0
}

// mayChangeAnswers reports whether two versions of a table may answer some lookup differently.
func mayChangeAnswers(before, after *table.Table) bool {
	// ContentDigest covers all values: the entries or rules, and the single networks of a cidr table.
	if before.ContentDigest() != after.ContentDigest() {
		return true
	}
	// The metadata says when a ban is overdue, and which value applies then.
	hasTemporaryValues := before.TemporaryLen() > 0 || after.TemporaryLen() > 0
	return hasTemporaryValues && !haveSameMetadata(before, after)
}

// changedKeys returns the keys, or the single networks, whose items differ between two versions of a table. isIndexable is false if there
// are too many, or if the text of a pattern table differs.
func changedKeys(before, after *table.Table) (keys map[string]bool, isIndexable bool) {
	// Digest leaves out the single networks, so in a pattern table it covers only the text of the rules.
	hasNewRules := dict.IsPattern(after.Type) && before.Digest() != after.Digest()
	if hasNewRules {
		return nil, false
	}
	keys = map[string]bool{}
	for change := range diff.Entries(before.Table, after.Table) {
		keys[string(change.Key)] = true
		if len(keys) > maxIndexedKeys {
			return nil, false
		}
	}
	for change := range diff.Entries(table.Metadata(before), table.Metadata(after)) {
		keys[string(change.Key)] = true
		if len(keys) > maxIndexedKeys {
			return nil, false
		}
	}
	return keys, true
}
