package helpdesk

// Somebody who searches the history for ann@example.com wants to know whether an import has changed that entry. Testing each of a million
// imported entries takes a second. A search of a whole table is twenty times faster, because it skips runs of entries that cannot match.
// So SearchRecord searches the versions before and after the import, and compares only the keys that it finds there.

import (
	"iter"
	"maps"
	"slices"

	"postraft/dict"
	"postraft/fsm"
)

// maxComparedMatches is the number of matches beyond which comparing the whole versions is likely to be faster.
const maxComparedMatches = 10_000

// SearchRecord is like ExpandRecord, but may leave out the changes whose key, values and notes do not contain a text, ignoring case. The
// caller must still test those that it gets.
func (d *Desk) SearchRecord(record fsm.TableRecord, text string) iter.Seq[fsm.Change] {
	if text == "" || !d.rights.CanSeeTable(record.Table) {
		return d.ExpandRecord(record)
	}
	diffMatches := func(before, after *fsm.Table) iter.Seq[fsm.Change] {
		keys, ok := d.matchingKeys(record.Table, text, before, after)
		if !ok {
			return fsm.DiffItems(before, after)
		}
		return diffKeys(before, after, keys)
	}
	return d.node.ExpandTableRecord(record, d.node.Owner(record.Table), diffMatches)
}

// matchingKeys returns the sorted keys whose entries contain a text in any version of a table. A version may be nil. ok is false if there
// are too many keys, or if a version has rules instead.
func (d *Desk) matchingKeys(table, text string, versions ...*fsm.Table) (keys []string, ok bool) {
	found := map[string]bool{}
	for _, version := range versions {
		if version == nil {
			continue
		}
		if dict.IsPattern(version.Type) {
			return nil, false
		}
		for key := range d.node.Matches(table, version, text, nil) {
			if len(found) == maxComparedMatches {
				return nil, false
			}
			found[string(key)] = true
		}
	}
	return slices.Sorted(maps.Keys(found)), true
}

// diffKeys yields the changes of the given keys between two versions of a table.
func diffKeys(before, after *fsm.Table, keys []string) iter.Seq[fsm.Change] {
	var changes []fsm.Change
	for _, name := range keys {
		key := []byte(name)
		change := fsm.NewChange(key, before.Item(key), after.Item(key))
		if !change.IsEmpty() {
			changes = append(changes, change)
		}
	}
	return slices.Values(changes)
}
