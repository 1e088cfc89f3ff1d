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
	"postraft/ops/api"
	"postraft/ops/console/wording"
	"postraft/ops/helpdesk"
	"postraft/ops/helpdesk/listing"
	"postraft/ops/helpdesk/people"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// An entriesPreview is the part of a page that shows the entries which a dry run would change, with its review.
type entriesPreview struct {
	review
	Difference difference
	Entries    int // that would change
}

// showResult replaces the preview by that of a dry run, and returns its refusal. input identifies the fields that the change comes from.
func (p *entriesPreview) showResult(r *request, result service.Result, plan people.Plan, input ...string) error {
	*p = entriesPreview{}
	p.Previewed = inputDigest(input...)
	p.Seen = result.PreviewDigest()
	p.Difference.addAll(r, changedEntries(r, result))
	p.Entries = p.Difference.Len()
	p.remarkOnDeployed(r, result)
	return p.assess(r, result, plan)
}

// Verb says what the change does to all of its entries: add, delete or change.
func (p *entriesPreview) Verb() string {
	isAdded := p.Difference.More == 0 && !slices.ContainsFunc(p.Difference.Rows, func(row differenceRow) bool { return row.Before != nil })
	deleted := 0
	for _, count := range p.Difference.deleted {
		deleted += count
	}
	switch {
	case deleted == p.Entries:
		return "delete"
	case isAdded:
		return "add"
	default:
		return "change"
	}
}

// remarkOnDeployed names the tables of a change that come from git. The page of a table has that notice at its top already.
func (v *review) remarkOnDeployed(r *request, result service.Result) {
	seen := map[string]bool{r.Table: true}
	for table := range result.Preview {
		if !seen[table] && r.desk().IsDeployed(table) {
			v.Remarks = append(v.Remarks, deployedNotice(table))
		}
		seen[table] = true
	}
}

// A batchPreview is an entriesPreview for a list of edits, which it then makes atomically.
type batchPreview struct {
	entriesPreview

	edits  []tables.Edit
	digest string // of the dry run
}

// previewPlan fills in the preview. input identifies the fields that the plan comes from.
func (p *batchPreview) previewPlan(r *request, plan people.Plan, input ...string) (*review, error) {
	*p = batchPreview{edits: plan.Edits}
	result, err := r.withQuorum(func(ctx context.Context) (service.Result, error) {
		return r.Session.Batch(ctx, plan.Edits, service.WriteOptions{DryRun: true, SkipEffects: true})
	})
	if err != nil {
		return nil, err
	}
	p.digest = result.PreviewDigest()
	return &p.review, p.showResult(r, result, plan, input...)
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

// commit is commitEdits for a form that leads to the entry of its first edit. Any other form has its own commit.
func (p *batchPreview) commit(r *request) (response, error) {
	first := p.edits[0]
	return p.commitEdits(r, "/tables/"+first.Table+"/entry", url.Values{"key": {string(first.Key)}})
}

// An eventPreview is the part of a page that previews a people.Event, such as an arrival or a departure, and then carries it out.
type eventPreview struct {
	entriesPreview
	Report api.PersonReport
	intent people.Intent
}

// previewEvent fills in the preview. input identifies the fields that the event comes from.
func (p *eventPreview) previewEvent(r *request, event people.Event, input ...string) (*review, error) {
	*p = eventPreview{}
	result, err := p.send(r, event, service.WriteOptions{DryRun: true})
	if err != nil {
		return nil, err
	}
	return &p.review, p.showResult(r, result, people.Plan{PersonReport: p.Report, Intent: p.intent}, input...)
}

// commitEvent makes the previewed change, and redirects to the page of an address.
func (p *eventPreview) commitEvent(r *request, event people.Event, address string) (response, error) {
	result, err := p.send(r, event, service.WriteOptions{If: tables.IfPreview(p.Seen)})
	if err != nil {
		return response{}, err
	}
	return redirectWithDone("/person", url.Values{"address": {address}}, result.Index), nil
}

func (p *eventPreview) send(r *request, event people.Event, opts service.WriteOptions) (service.Result, error) {
	return r.withQuorum(func(ctx context.Context) (service.Result, error) {
		result, err := r.desk().ChangePerson(ctx, event, opts)
		if err == nil {
			p.Report = result.Report
			p.intent = result.Intent
		}
		return result.Result, err
	})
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

// warnOfRemoval adds a warning if a change deletes more of a table than an import may.
func (p *entriesPreview) warnOfRemoval(r *request) error {
	excessive := &warning{Field: "force", Title: "This deletes much of the table", Confirm: "Delete that many entries"}
	for _, table := range slices.Sorted(maps.Keys(p.Difference.deleted)) {
		all, err := r.desk().Select(table, listing.Filter{})
		if err != nil {
			return err
		}
		if excess := r.desk().Settings(table).TooMuchRemoved(min(p.Difference.deleted[table], all.Len()), all.Len()); excess != "" {
			excessive.add(wording.Sentence("in " + table + ", it would delete " + excess))
		}
	}
	p.warnIfAny(excessive)
	return nil
}
