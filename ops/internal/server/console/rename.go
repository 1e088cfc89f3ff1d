package console

import (
	"fmt"
	"slices"

	"postraft/ops/api"
)

// renamePage gives an entry another key.
type renamePage struct {
	tableContext
	batchPreview

	Key    string
	NewKey string
}

func (*renamePage) template() string { return "rename" }
func (p *renamePage) title() string  { return "Rename " + p.Key }

// renameEntry shows the form, previews the renaming of the key in the query, or carries it out.
func renameEntry(r *request) (response, error) {
	page := &renamePage{tableContext: newTableContext(r), Key: string(r.Key), NewKey: r.field("to")}
	if err := r.Session.CheckRenamable(r.Table, r.Key); err != nil {
		return response{}, err
	}
	if !r.isPost() {
		page.NewKey = page.Key
		return show(page), nil
	}
	return previewOrCommit(r, page)
}

func (p *renamePage) preview(r *request) (*review, error) {
	plan, err := r.Session.PlanRename(r.Context(), r.Table, r.Key, []byte(p.NewKey))
	if err != nil {
		return nil, err
	}
	addition := plan.Edits[0]
	current, err := p.previewPlan(r, plan, string(addition.Key))
	if err != nil {
		return nil, err
	}
	p.warnOfRules(r, plan.Staying)
	return current, nil
}

// warnOfRules names the entries that keep applying only to the old name. If a trace has shown that a protection is lost, they are its
// explanation, and share its checkbox.
func (p *renamePage) warnOfRules(r *request, rules []api.Place) {
	w := &warning{Field: protectionField, Title: "These rules will not apply to the new name", Confirm: "Rename it without them"}
	if position := slices.IndexFunc(p.Warnings, func(other *warning) bool { return other.Field == protectionField }); position >= 0 {
		w = p.Warnings[position]
	} else if len(rules) > 0 {
		p.Warnings = append(p.Warnings, w)
	}
	for _, at := range rules {
		value := r.Session.Item(at.Table, []byte(at.Key)).Current().Value
		w.add(fmt.Sprintf("The table %s has “%.100s” only for %s. “Change of name” on the page of that address copies it.", at.Table, value, at.Key))
	}
}

func (p *renamePage) commit(r *request) (response, error) {
	return p.commitToEntry(r)
}
