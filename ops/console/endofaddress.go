package console

// Somebody who traces an address that no longer works wants to know who has removed it. This file finds that change in the history.
//
// It is not always the newest change of the address. A departure with a forward is followed, weeks later, by the expiry of that forward,
// which is nobody's decision and cannot be undone.

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/route"
	"postraft/ops/tables"
)

// maxChangesPerEntry is how far the search goes back in each table. A ban that is renewed all day has thousands of changes.
const maxChangesPerEntry = 50

// An endOfAddress is the change that has ended an address. At most one of its first three fields is set.
type endOfAddress struct {
	Departure *changeView
	Deletion  *fsm.TableRecord
	Expiry    *fsm.TableRecord // of an address that had only a temporary entry

	// StillWorks is true if Postfix accepts the address in spite of the Deletion, as for a mailbox outside postraft.
	StillWorks bool
}

// findEndOfAddress returns the newest change that has ended a traced address, that the caller may see, and that has not been reverted.
// It finds none if the address still works through an entry in another table.
func findEndOfAddress(r *request, address string, trace route.Result) endOfAddress {
	records, hasEntry := changesOfAddress(r, address)
	works := takesMail(trace, address)
	if works && len(hasEntry) > 0 {
		return endOfAddress{}
	}

	mayBeDeparted := !works
	for _, record := range records {
		if mayBeDeparted {
			whole := wholeChangeOf(r, record)
			event := describeEvent(r, whole)
			if event != nil && slices.Contains(event.ended, string(record.Key)) {
				return endOfAddress{Departure: newChangeView(r, whole, 0)}
			}
		}
		permanent := record.NewItem().Permanent.Value
		if bytes.Equal(record.OldItem().Permanent.Value, permanent) {
			continue
		}
		if permanent == nil && !hasEntry[record.Table] && record.Way != fsm.WayRename {
			return endOfAddress{Deletion: &record, StillWorks: works}
		}
		mayBeDeparted = false // The address has been given another entry since.
	}

	// No permanent entry was deleted. If the address works, the end of a temporary one was only that of a holiday forward.
	if works || len(records) == 0 || records[0].New != nil || records[0].Way == fsm.WayRename {
		return endOfAddress{}
	}
	if records[0].EndsTemporary() {
		return endOfAddress{Expiry: &records[0]}
	}
	return endOfAddress{Deletion: &records[0]}
}

// changesOfAddress returns the latest changes of an address in all hash tables, newest first, and the tables that have an entry for it now.
func changesOfAddress(r *request, address string) (records []fsm.TableRecord, hasEntry map[string]bool) {
	hasEntry = map[string]bool{}
	for _, table := range r.Session.TableNames() {
		if r.Session.TypeOf(table) != dict.TypeHash {
			continue
		}
		key := r.Session.FoldKey(table, []byte(address))
		if r.Session.Item(table, key).Current().Value != nil {
			hasEntry[table] = true
		}
		found, err := r.Session.Changes(tables.Filter{Table: table, Key: key, NoCaches: true, Limit: maxChangesPerEntry})
		if err != nil {
			continue // The key may be outside the caller's domains. The trace is complete without its history.
		}
		records = append(records, found...)
	}
	slices.SortStableFunc(records, func(a, b fsm.TableRecord) int { return cmp.Compare(b.Index, a.Index) })
	return records, hasEntry
}

// bouncesLater reports whether an accepted message bounces at the traced address itself, as after a departure under a catch-all.
func bouncesLater(trace route.Result, address string) bool {
	return slices.ContainsFunc(trace.Destinations, func(to route.Destination) bool {
		return to.Status == route.StatusBounced && strings.EqualFold(to.Address, address)
	})
}
