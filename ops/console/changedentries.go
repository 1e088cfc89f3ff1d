package console

// An entry can have a permanent and a temporary value, and a dry run reports a separate change for each. A preview shows one row for the
// entry, as the history will. This file joins the changes:
//
//	dry run   team@ permanent: ann -> bob
//	          team@ temporary: cy  -> none
//	joined    team@: ann, and temporarily cy -> bob

import (
	"bytes"
	"iter"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/helpdesk"
	"postraft/ops/service"
)

// changedEntries yields each table name with an entry that a dry run would change. It relies on the two changes of a key being adjacent.
func changedEntries(r *request, result service.Result) iter.Seq2[string, fsm.Change] {
	return func(yield func(string, fsm.Change) bool) {
		var pendingTable string
		var pending fsm.Change
		for table, layer := range result.Preview {
			// The rules of a pattern table can share a line number.
			if table == pendingTable && bytes.Equal(layer.Key, pending.Key) && r.Session.TypeOf(table) == dict.TypeHash {
				pending = fsm.NewChange(pending.Key, pending.OldItem(), helpdesk.WithLayer(pending.NewItem(), layer))
				continue
			}
			if !pending.IsEmpty() && !yield(pendingTable, pending) {
				return
			}
			pendingTable = table
			pending = changeOfEntry(r, table, layer)
		}
		if !pending.IsEmpty() {
			yield(pendingTable, pending)
		}
	}
}

// changeOfEntry completes the change of a permanent or a temporary value by the other value of its entry.
func changeOfEntry(r *request, table string, layer fsm.Change) fsm.Change {
	key := bytes.Clone(layer.Key)
	if r.Session.TypeOf(table) != dict.TypeHash {
		return fsm.NewChange(key, layer.OldItem(), layer.NewItem())
	}
	before := r.Session.Item(table, key)
	return fsm.NewChange(key, before, helpdesk.WithLayer(before, layer))
}
