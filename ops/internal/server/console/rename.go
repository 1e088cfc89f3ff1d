package console

import (
	"bytes"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/server/console/wording"
	"postraft/ops/tables"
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

// renameEntry shows the form, previews the renaming of the key in the query, or carries it out. That key is not folded, because its
// case may be the very mistake.
func renameEntry(r *request) (response, error) {
	page := &renamePage{tableContext: newTableContext(r), Key: string(r.Key), NewKey: r.field("to")}
	if err := r.Session.RequireKey(r.Table, r.Key); err != nil {
		return response{}, err
	}
	if page.Rules {
		return response{}, api.Errorf(api.Refused, "table %s has rules", r.Table).Because(api.ReasonPatternTable)
	}
	if r.Session.Item(r.Table, r.Key).Current().Value == nil {
		return response{}, api.Errorf(api.NotFound, "table %s has no entry %.200s", r.Table, r.Key)
	}
	if !r.isPost() {
		page.NewKey = page.Key
		return show(page), nil
	}
	return previewOrCommit(r, page)
}

func (p *renamePage) preview(r *request) (*review, error) {
	key := r.Session.FoldKey(r.Table, []byte(p.NewKey))
	if len(key) == 0 || bytes.Equal(key, r.Key) {
		return nil, wording.FormError("Enter a name that differs from the present one.")
	}
	if err := r.Session.RequireKey(r.Table, key); err != nil {
		return nil, err
	}
	if r.Session.Item(r.Table, key).Current().Value != nil {
		return nil, api.Errorf(api.Exists, "nothing was saved: the entry %s already exists", key)
	}

	item := r.Session.Item(r.Table, r.Key)
	addition := tables.Edit{Table: r.Table, Key: key, Value: item.Current().Value, If: fsm.IfAbsent}
	addition.Note = new(item.Current().Note)
	addition.Expires = item.Expires
	if item.IsTemporary() && item.Permanent.Value != nil {
		addition.Permanent = new(string(item.Permanent.Value))
		addition.PermanentNote = item.Permanent.Note
	}
	current, err := p.previewEdits(r, []tables.Edit{addition, {Table: r.Table, Key: r.Key, If: fsm.IfItem(item)}}, string(key))
	if err != nil {
		return nil, err
	}
	p.warnIfAny(p.implausibleWarning(fsm.Change{Key: key, New: addition.Value}))
	return current, nil
}

func (p *renamePage) commit(r *request) (response, error) {
	return p.commitToEntry(r)
}
