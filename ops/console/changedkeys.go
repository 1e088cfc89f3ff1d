package console

// In a list of changes, "changed 3 entries of virtual" could be an arrival as well as a cleanup. So each row also names the first keys:
//
//	Added: anna.lind@example.com
//	Changed: sales@example.com, team@example.com, all@example.com and 2 more

import (
	"slices"

	"postraft/fsm"
)

// keysPerVerb is how many added keys a row names, and likewise how many changed and deleted ones.
const keysPerVerb = 3

// changedKeys are the keys to which a change has done the same thing.
type changedKeys struct {
	Verb string
	Keys []string
	More int // the number of further keys
}

// summarizeKeys sorts the keys of one change by what has happened to them. The records must be all those that the caller may see,
// newest first. A key is named, once, if isNamed accepts one of its records. It counts as changed unless all of its records have added it,
// or all have deleted it. For example, a change may delete the mailbox of an address, and add a forward for it.
func summarizeKeys(records []fsm.TableRecord, isNamed func(fsm.Change) bool) []changedKeys {
	added := &changedKeys{Verb: "Added"}
	changed := &changedKeys{Verb: "Changed"}
	deleted := &changedKeys{Verb: "Deleted"}
	var keys []string
	groupOf := map[string]*changedKeys{}
	named := map[string]bool{}
	for _, record := range slices.Backward(records) {
		group := changed
		switch {
		case record.IsEmpty():
			continue // The record is about a whole table, or its entry was saved unchanged.
		case record.Old == nil:
			group = added
		case record.New == nil:
			group = deleted
		}
		key := string(record.Key)
		named[key] = named[key] || isNamed(record.Change)
		if groupOf[key] == nil {
			keys = append(keys, key)
			groupOf[key] = group
		} else if groupOf[key] != group {
			groupOf[key] = changed
		}
	}
	for _, key := range keys {
		if named[key] {
			groupOf[key].add(key)
		}
	}
	return slices.DeleteFunc([]changedKeys{*added, *changed, *deleted}, func(group changedKeys) bool { return len(group.Keys) == 0 })
}

func (c *changedKeys) add(key string) {
	if len(c.Keys) == keysPerVerb {
		c.More++
		return
	}
	c.Keys = append(c.Keys, key)
}
