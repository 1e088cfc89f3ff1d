package console

// A form that changes several entries first shows them to the user. This file turns the result of a dry run into that part of the page:
// the entries before and after, and the warnings to confirm.

import (
	"maps"
	"slices"

	"postraft/ops/console/wording"
	"postraft/ops/helpdesk/listing"
	"postraft/ops/helpdesk/people"
	"postraft/ops/service"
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
