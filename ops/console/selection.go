package console

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"net/url"

	"postraft/ops/api"
	"postraft/ops/console/wording"
	"postraft/ops/helpdesk/listing"
	"postraft/ops/helpdesk/people"
	"postraft/ops/tables"
)

// deletionPage deletes the selected rows of a table, or all entries that match its filter.
type deletionPage struct {
	tableContext
	batchPreview

	Selection url.Values // the fields that select the entries

	// OnlyTemporary is true for a list of temporary entries. Deleting those must not touch the permanent values underneath.
	OnlyTemporary bool
}

func (*deletionPage) template() string { return "deletion" }
func (*deletionPage) title() string    { return "Delete entries" }

// selectionValue returns the value of the checkbox that selects a key. A browser would alter a key that is not UTF-8.
func selectionValue(key []byte) string {
	return base64.RawURLEncoding.EncodeToString(key)
}

func deleteEntries(r *request) (response, error) {
	page := &deletionPage{tableContext: newTableContext(r), Selection: url.Values{}}
	if page.Rules {
		return response{}, api.Errorf(api.Refused, "table %s has rules", r.Table).Because(api.ReasonPatternTable)
	}
	for _, name := range []string{"selected", "all", "q", "show", "domain"} {
		page.Selection[name] = r.Form[name]
	}
	page.OnlyTemporary = filterOf(r).Only == listing.Temporary
	return previewOrCommit(r, page)
}

func (p *deletionPage) preview(r *request) (*review, error) {
	keys, err := selectedKeys(r)
	if err != nil {
		return nil, err
	}
	if len(keys) == 0 {
		return nil, wording.FormError("No entry is selected. Go back to the table, and tick the rows to delete.")
	}
	var edits []tables.Edit
	for _, key := range keys {
		edits = append(edits, tables.Edit{Table: r.Table, Key: key, Details: tables.Details{OnlyTemporary: p.OnlyTemporary}})
	}
	current, err := p.previewPlan(r, people.Plan{Edits: edits}, p.Selection.Encode())
	if err != nil || p.OnlyTemporary {
		return current, err
	}

	return current, p.warnOfRemoval(r)
}

// selectedKeys returns the keys of the ticked rows, or those of all matches if the form has the field "all".
func selectedKeys(r *request) ([][]byte, error) {
	var keys [][]byte
	if !r.checked("all") {
		for _, selected := range r.Form["selected"] {
			key, err := base64.RawURLEncoding.DecodeString(selected)
			if err != nil {
				return nil, api.Errorf(api.Usage, "the selection is invalid")
			}
			keys = append(keys, key)
		}
		return keys, nil
	}

	matches, err := r.desk().Select(r.Table, filterOf(r))
	if err != nil {
		return nil, err
	}
	for key := range matches.Items() {
		if len(keys) == tables.MaxEdits {
			return nil, wording.FormError(fmt.Sprintf("At most %s entries can be deleted at once. Narrow the search, or import the table.",
				wording.Number(tables.MaxEdits)))
		}
		if err := r.Session.Memory().ReserveReply(key); err != nil {
			return nil, err
		}
		keys = append(keys, bytes.Clone(key))
	}
	return keys, nil
}

func (p *deletionPage) commit(r *request) (response, error) {
	return p.commitEdits(r, "/tables/"+r.Table, url.Values{})
}
