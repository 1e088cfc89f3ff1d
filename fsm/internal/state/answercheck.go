package state

// While the log has an uncommitted tail, a lookup is answered only if no entry of that tail changes the answer. This file checks that for
// one lookup. For 192.0.2.7, it repeats the lookup after each entry that changes this key, a network that contains it, or the whole table.

import (
	"bytes"
	"math"
	"net/netip"

	"postraft/dict"
	"postraft/dict/pattern"
)

// An answer is the result of a lookup that has not failed.
type answer struct {
	value []byte
	found bool
}

func (a answer) equal(other answer) bool {
	return a.found == other.found && bytes.Equal(a.value, other.value)
}

// An answerCheck compares the answer of the committed table with the answers after the entries of the tail.
type answerCheck struct {
	appliedIndex uint64 // the log entries up to this one are committed, and need no check
	query        dict.Query
	want         answer // from the committed table
}

// verify returns errUncommittedTail if one of the changes gives another answer, or the error of a lookup that fails.
func (c answerCheck) verify(changes *tableChanges) error {
	if changes.lastBlockingLogIndex > c.appliedIndex {
		return errUncommittedTail
	}
	if err := c.verifyItems(changes.byKey[string(c.query.Key)]); err != nil {
		return err
	}
	if err := c.verifyNetworks(changes.byNetwork); err != nil {
		return err
	}
	return c.verifyTables(changes.rewrites)
}

// verifyItems checks the versions of the key's own item.
func (c answerCheck) verifyItems(versions []itemVersion) error {
	for _, version := range versions {
		value := version.item.WithoutOverdueBan(c.query.Key, c.query.Clock).Value()
		if version.logIndex > c.appliedIndex && !c.want.equal(answer{value: value, found: value != nil}) {
			return errUncommittedTail
		}
	}
	return nil
}

// verifyNetworks checks the changes of each network that contains the key, from /0 to the single address.
func (c answerCheck) verifyNetworks(byNetwork map[netip.Prefix][]tableVersion) error {
	if len(byNetwork) == 0 {
		return nil
	}
	address, isAddress := pattern.ParseAddress(c.query.Key)
	if !isAddress {
		return nil
	}
	for length := range address.BitLen() + 1 {
		network := netip.PrefixFrom(address, length).Masked()
		if err := c.verifyTables(byNetwork[network]); err != nil {
			return err
		}
	}
	return nil
}

// verifyTables repeats the lookup in some versions of the table.
func (c answerCheck) verifyTables(versions []tableVersion) error {
	// The budget limits the steps of pattern matching. The versions share it, so that together they take no longer than one lookup.
	query := c.query
	if query.Budget < math.MaxInt && len(versions) > 0 {
		query.Budget /= len(versions)
	}
	for _, version := range versions {
		if version.logIndex <= c.appliedIndex {
			continue
		}
		value, found, err := version.table.Lookup(query)
		if err != nil {
			return err
		}
		if !c.want.equal(answer{value: value, found: found}) {
			return errUncommittedTail
		}
	}
	return nil
}
