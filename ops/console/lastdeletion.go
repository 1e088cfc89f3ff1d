package console

// Somebody who traces an address that no longer works wants to know who has removed it. This file finds that change in the history.

import (
	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/route"
	"postraft/ops/tables"
)

// lastDeletion returns the newest deletion of a traced address that the caller may see, and that has not been reverted. It returns nil if
// there is none, or if the address still works through an entry in another table, as after the end of a holiday forward.
func lastDeletion(r *request, address string, trace route.Result) *fsm.TableRecord {
	var newest *fsm.TableRecord
	for _, table := range r.Session.TableNames() {
		if r.Session.TypeOf(table) != dict.TypeHash {
			continue
		}
		key := r.Session.FoldKey(table, []byte(address))
		if r.Session.Item(table, key).Current().Value != nil {
			if trace.Result == route.Accepted {
				return nil
			}
			continue
		}
		records, err := r.Session.Changes(tables.Filter{Table: table, Key: key, NoCaches: true, Limit: 1})
		if err != nil || len(records) == 0 {
			continue // The key may be outside the caller's domains. The trace is complete without this link.
		}
		record := &records[0]
		isDeletion := record.Old != nil && record.New == nil && record.Way != fsm.WayRename
		if isDeletion && (newest == nil || record.Index > newest.Index) {
			newest = record
		}
	}
	return newest
}
