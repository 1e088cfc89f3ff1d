package state

// A tail can have thousands of entries, for example after a flood of bans, so a lookup cannot try the table after each of them. It need
// not: the first prefix with another answer ends with an entry that concerns the key. This file therefore indexes the entries by what
// they change. A lookup of 192.0.2.7 tries only those that change a network with this address, and those that rewrite the table.

import (
	"bytes"
	"math"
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
	lastIndex uint64 // of the last such entry

	// lastBlockingIndex is that of the last entry for which all lookups wait, such as a drop. It is 0 if there is none.
	lastBlockingIndex uint64

	// These have the result of each other entry, in the order of the log.
	byKey     map[string][]itemVersion        // for a hash table
	byNetwork map[netip.Prefix][]tableVersion // for the single networks of a cidr table
	rewrites  []tableVersion                  // for new rules and large imports, which may change any answer
}

// An itemVersion is the item of a key after the log entry with an index.
type itemVersion struct {
	index uint64
	item  dict.ItemView
}

// A tableVersion is a table after the log entry with an index.
type tableVersion struct {
	index uint64
	table *table.Table
}

// An answer is the result of a lookup that has not failed.
type answer struct {
	value []byte
	found bool
}

func (a answer) equal(other answer) bool {
	return a.found == other.found && bytes.Equal(a.value, other.value)
}

func newTableChanges() *tableChanges {
	return &tableChanges{byKey: map[string][]itemVersion{}, byNetwork: map[netip.Prefix][]tableVersion{}}
}

// add records the log entry with an index, which turns one version of the table into the next. A table that does not exist is nil.
func (c *tableChanges) add(index uint64, before, after *table.Table) {
	if blocksAllLookups(before, after) {
		c.lastIndex = index
		c.lastBlockingIndex = index
		return
	}
	if !mayChangeAnswers(before, after) {
		return
	}
	c.lastIndex = index

	version := tableVersion{index: index, table: after}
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
		c.byKey[key] = append(c.byKey[key], itemVersion{index: index, item: item})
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
	if dict.IsPattern(after.Type) && before.Digest() != after.Digest() {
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

// checkAnswer returns nil if a query has the same answer after each log entry that follows the applied index.
func (c *tableChanges) checkAnswer(applied uint64, query dict.Query, want answer) error {
	if c.lastBlockingIndex > applied {
		return errUncommittedTail
	}
	for _, version := range c.byKey[string(query.Key)] {
		value := version.item.WithoutOverdueBan(query.Key, query.Clock).Value()
		if version.index > applied && !want.equal(answer{value: value, found: value != nil}) {
			return errUncommittedTail
		}
	}
	if err := c.checkNetworks(applied, query, want); err != nil {
		return err
	}
	return checkVersions(c.rewrites, applied, query, want)
}

// checkNetworks is checkAnswer for the entries that change a network which contains the key.
func (c *tableChanges) checkNetworks(applied uint64, query dict.Query, want answer) error {
	if len(c.byNetwork) == 0 {
		return nil
	}
	address, isAddress := pattern.ParseAddress(query.Key)
	if !isAddress {
		return nil
	}
	for length := range address.BitLen() + 1 {
		network := netip.PrefixFrom(address, length).Masked()
		if err := checkVersions(c.byNetwork[network], applied, query, want); err != nil {
			return err
		}
	}
	return nil
}

// checkVersions is checkAnswer for some versions of a table. They share the budget of the query.
func checkVersions(versions []tableVersion, applied uint64, query dict.Query, want answer) error {
	if query.Budget < math.MaxInt && len(versions) > 0 {
		query.Budget /= len(versions)
	}
	for _, version := range versions {
		if version.index <= applied {
			continue
		}
		value, found, err := version.table.Lookup(query)
		if err != nil {
			return err
		}
		if !want.equal(answer{value: value, found: found}) {
			return errUncommittedTail
		}
	}
	return nil
}
