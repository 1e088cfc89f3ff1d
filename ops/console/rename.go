package console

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
	if err := r.desk().CheckRenamable(r.Table, r.Key); err != nil {
		return response{}, err
	}
	if !r.isPost() {
		page.NewKey = page.Key
		return show(page), nil
	}
	return previewOrCommit(r, page)
}

func (p *renamePage) preview(r *request) (*review, error) {
	plan, err := r.desk().PlanRename(r.Context(), r.Table, r.Key, []byte(p.NewKey))
	if err != nil {
		return nil, err
	}
	addition := plan.Edits[0]
	return p.previewPlan(r, plan, string(addition.Key))
}
