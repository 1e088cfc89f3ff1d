package console

// In a list of changes, "changed 3 entries of virtual" could be an arrival as well as a cleanup. So each row also names the first keys:
//
//	Added: anna.lind@example.com
//	Changed: sales@example.com, team@example.com, all@example.com and 2 more
//
// A reader takes "Deleted: anna@example.com" for the end of that address. So an entry that is gone counts as deleted only if it was permanent,
// and the address has neither a mailbox nor an alias left, in postraft or outside it.

import (
	"bytes"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/helpdesk/people"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/site"
)

const (
	// keysPerVerb is how many keys a row names with each verb.
	keysPerVerb = 3

	// maxTracedRecords is the size of the largest change whose deleted addresses are traced. A cleanup of thousands would delay the page.
	maxTracedRecords = 20
)

// A keyVerb says what a change has done to a key.
type keyVerb string

const (
	keyAdded        keyVerb = "Added"
	keyChanged      keyVerb = "Changed"
	endDateChanged  keyVerb = "End date changed"
	forwardEnded    keyVerb = "Forward ended"
	entryEnded      keyVerb = "Temporary entry ended"
	addressReopened keyVerb = "Reopened"
	keyDeleted      keyVerb = "Deleted"
)

// changedKeys are the keys to which a change has done the same thing.
type changedKeys struct {
	Verb keyVerb
	Keys []string
	More int // the number of further keys
}

// keyVerbs chooses the verbs for the records that a request shows.
type keyVerbs struct {
	r             *request
	roles         *site.Roles
	uses          map[string][]catalog.Use // caches Desk.UsesOf by table
	addressTables []string                 // the tables of mailboxes and of aliases
	mayTrace      bool
}

// newKeyVerbs returns the verbs for one change, which has some number of records.
func newKeyVerbs(r *request, records int) keyVerbs {
	verbs := keyVerbs{
		r:        r,
		roles:    r.desk().Roles(r.Context()),
		uses:     map[string][]catalog.Use{},
		mayTrace: records <= maxTracedRecords,
	}
	for _, table := range r.Session.TableNames() {
		if use := verbs.roles.Of(table); use.Role == catalog.Recipients || use.HoldsRecipientLists() {
			verbs.addressTables = append(verbs.addressTables, table)
		}
	}
	return verbs
}

// of returns the verb for the record of an entry.
func (v keyVerbs) of(record fsm.TableRecord) keyVerb {
	before := record.OldItem()
	after := record.NewItem()
	endsTemporary := before.IsTemporary() && !after.IsTemporary() && bytes.Equal(before.Permanent.Value, after.Permanent.Value)
	switch {
	case changesOnlyExpiry(before, after) && v.roles.Of(record.Table).HoldsRecipientLists():
		return endDateChanged
	case endsTemporary && v.roles.Of(record.Table).HoldsRecipientLists():
		return forwardEnded
	case endsTemporary:
		return entryEnded
	case record.Old == nil:
		return keyAdded
	case record.New != nil:
		return keyChanged
	case v.reopensAddress(record):
		return addressReopened
	case v.existsElsewhere(record) || v.worksWithoutEntry(record):
		return keyChanged
	default:
		return keyDeleted
	}
}

// changesOnlyExpiry reports whether a temporary entry keeps its values, and gets another expiry.
func changesOnlyExpiry(before, after dict.Item) bool {
	keepsValues := bytes.Equal(before.Permanent.Value, after.Permanent.Value) && bytes.Equal(before.Temporary.Value, after.Temporary.Value)
	return keepsValues && !before.Expires.Equal(after.Expires)
}

// reopensAddress reports whether a deleted entry was one with which a departure had closed an address.
func (v keyVerbs) reopensAddress(record fsm.TableRecord) bool {
	if _, isCached := v.uses[record.Table]; !isCached {
		v.uses[record.Table] = v.r.desk().UsesOf(v.r.Context(), record.Table)
	}
	isAddress := bytes.IndexByte(record.Key, '@') > 0
	return isAddress && people.ClosesAddress(v.uses[record.Table], record.Old)
}

// existsElsewhere reports whether the address of a deleted entry has a mailbox or a permanent alias in another table.
func (v keyVerbs) existsElsewhere(record fsm.TableRecord) bool {
	return slices.ContainsFunc(v.addressTables, func(table string) bool {
		return table != record.Table && v.r.Session.Item(table, record.Key).Permanent.Value != nil
	})
}

// worksWithoutEntry reports whether the address of a deleted alias or mailbox still takes mail, although that entry has not returned.
func (v keyVerbs) worksWithoutEntry(record fsm.TableRecord) bool {
	isAddress := slices.Contains(v.addressTables, record.Table) && bytes.IndexByte(record.Key, '@') > 0
	if !v.mayTrace || !isAddress {
		return false
	}
	hasReturned := v.r.Session.Item(record.Table, record.Key).Current().Value != nil
	return !hasReturned && v.r.workingAddresses.has(v.r, string(record.Key))
}

// commonVerb returns the verb that all records have, or else keyChanged.
func commonVerb(records []fsm.TableRecord, verbOf func(fsm.TableRecord) keyVerb) keyVerb {
	verb := verbOf(records[0])
	if slices.ContainsFunc(records[1:], func(record fsm.TableRecord) bool { return verbOf(record) != verb }) {
		return keyChanged
	}
	return verb
}

// summarizeKeys sorts the keys of one change by what has happened to them. The records must be all those that the caller may see,
// newest first. A key is named, once, if isNamed accepts one of its records. It counts as changed unless all of its records have the same
// verb. For example, a change may delete the mailbox of an address, and add a forward for it.
func summarizeKeys(records []fsm.TableRecord, verbOf func(fsm.TableRecord) keyVerb, isNamed func(fsm.Change) bool) []changedKeys {
	var keys []string
	verbs := map[string]keyVerb{}
	named := map[string]bool{}
	for _, record := range slices.Backward(records) {
		if record.IsEmpty() {
			continue // The record is about a whole table, or its entry was saved unchanged.
		}
		key := string(record.Key)
		verb := verbOf(record)
		named[key] = named[key] || isNamed(record.Change)
		if verbs[key] == "" {
			keys = append(keys, key)
			verbs[key] = verb
		} else if verbs[key] != verb {
			verbs[key] = keyChanged
		}
	}

	var groups []changedKeys
	for _, verb := range []keyVerb{keyAdded, keyChanged, endDateChanged, forwardEnded, entryEnded, addressReopened, keyDeleted} {
		group := changedKeys{Verb: verb}
		for _, key := range keys {
			if named[key] && verbs[key] == verb {
				group.add(key)
			}
		}
		if len(group.Keys) > 0 {
			groups = append(groups, group)
		}
	}
	return groups
}

func (c *changedKeys) add(key string) {
	if len(c.Keys) == keysPerVerb {
		c.More++
		return
	}
	c.Keys = append(c.Keys, key)
}
