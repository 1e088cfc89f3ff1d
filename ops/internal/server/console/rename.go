package console

import (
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
	edits, err := r.Session.PlanRename(r.Table, r.Key, []byte(p.NewKey))
	if err != nil {
		return nil, err
	}
	addition := edits[0]
	current, err := p.previewEdits(r, edits, string(addition.Key))
	if err != nil {
		return nil, err
	}
	p.askAboutFlaws()
	p.askAbout(api.TakesOver, api.BlocksDomain)
	return current, nil
}

func (p *renamePage) commit(r *request) (response, error) {
	return p.commitToEntry(r)
}
