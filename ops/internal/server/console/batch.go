package console

import (
	"bytes"
	"context"
	"iter"
	"maps"
	"net/url"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/internal/server/console/wording"
	"postraft/ops/internal/service"
	"postraft/ops/internal/service/listing"
	"postraft/ops/tables"
)

// A batchPreview is the part of a page that previews edits of entries, and then makes them atomically.
type batchPreview struct {
	review
	Difference difference
	Entries    int // that would change

	edits  []tables.Edit
	digest string // of the dry run
}

// previewEdits fills in the preview. input identifies the fields that the edits come from.
func (p *batchPreview) previewEdits(r *request, edits []tables.Edit, input ...string) (*review, error) {
	*p = batchPreview{edits: edits}
	p.Previewed = inputDigest(input...)
	result, err := r.withQuorum(func(ctx context.Context) (service.Result, error) {
		return r.Session.Batch(ctx, edits, service.WriteOptions{DryRun: true})
	})
	if err != nil {
		return nil, err
	}
	p.digest = result.PreviewDigest()
	p.Seen = p.digest
	p.Difference.addAll(r, changedEntries(r, result))
	p.Entries = p.Difference.Len()
	return &p.review, p.addOutcome(r, result)
}

// commitEdits makes the previewed edits, and redirects to a page that confirms them.
func (p *batchPreview) commitEdits(r *request, path string, query url.Values) (response, error) {
	result, err := r.withQuorum(func(ctx context.Context) (service.Result, error) {
		return r.Session.Batch(ctx, p.edits, service.WriteOptions{If: tables.IfPreview(p.digest)})
	})
	if err != nil {
		return response{}, err
	}
	return redirectWithDone(path, query, result.Index), nil
}

// commitToEntry is commitEdits for a form that leads to the entry of its first edit.
func (p *batchPreview) commitToEntry(r *request) (response, error) {
	first := p.edits[0]
	return p.commitEdits(r, "/tables/"+first.Table+"/entry", url.Values{"key": {string(first.Key)}})
}

// changedEntries yields each table name with an entry that a dry run would change. The dry run has separate changes for the permanent
// and the temporary value of a key. They are joined here, so that a preview shows what the history will show.
func changedEntries(r *request, result service.Result) iter.Seq2[string, fsm.Change] {
	return func(yield func(string, fsm.Change) bool) {
		var pendingTable string
		var pending fsm.Change
		for table, layer := range result.Preview {
			// The rules of a pattern table can share a line number.
			if table == pendingTable && bytes.Equal(layer.Key, pending.Key) && r.Session.TypeOf(table) == dict.TypeHash {
				pending = fsm.NewChange(pending.Key, pending.OldItem(), service.WithLayer(pending.NewItem(), layer))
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
	return fsm.NewChange(key, before, service.WithLayer(before, layer))
}

// warnOfRemoval adds a warning if a change deletes more of a table than an import may.
func (v *review) warnOfRemoval(r *request, changes difference) error {
	excessive := &warning{Field: "force", Title: "This deletes much of the table", Confirm: "Delete that many entries"}
	for _, table := range slices.Sorted(maps.Keys(changes.deleted)) {
		all, err := r.Session.Select(table, listing.Filter{})
		if err != nil {
			return err
		}
		if excess := r.Session.Settings(table).TooMuchRemoved(min(changes.deleted[table], all.Len()), all.Len()); excess != "" {
			excessive.add(wording.Sentence("in " + table + ", it would delete " + excess))
		}
	}
	v.warnIfAny(excessive)
	return nil
}
