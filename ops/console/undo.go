package console

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/helpdesk/people"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// undoPage previews an undo. That of a single entry takes one click, unless it has a warning.
type undoPage struct {
	entriesPreview

	Kept      int          // entries that stay as they are, because they have been modified since
	KeptFirst []tables.Hit // the first of those; one that has been deleted has no value

	Lost []tables.LostValue // what those entries had before the change

	// LargerChange is the raft index of the change of which only one entry would be undone. It is 0 if the caller sees no more of it.
	LargerChange uint64

	key   []byte // nil if the whole change is undone
	index uint64
}

func (*undoPage) template() string { return "undo" }

func (p *undoPage) title() string {
	if p.Kept > 0 {
		return "Undo the rest of this change?"
	}
	return "Undo this change?"
}

func undoChange(r *request) (response, error) {
	return previewOrCommit(r, &undoPage{index: r.number("index")})
}

func undoEntry(r *request) (response, error) {
	if r.Key == nil || (r.field("index") != "" && r.number("index") == 0) {
		return response{}, api.Errorf(api.Usage, "the link does not name a key and a change")
	}
	return previewOrCommit(r, &undoPage{key: r.FoldedKey(), index: r.number("index")})
}

func (p *undoPage) preview(r *request) (*review, error) {
	*p = undoPage{key: p.key, index: p.index}
	intent, err := p.intent(r)
	if err != nil {
		return nil, err
	}
	result, err := p.send(r, service.WriteOptions{DryRun: true, SkipEffects: true})
	if err != nil {
		return nil, err
	}
	if p.key == nil && len(result.Undone.Tables) == 0 {
		return nil, api.ReasonUndoConflict.Errorf("nothing is left to undo of change %d", p.index)
	}
	if intent.Undo == people.UndoNewest {
		result.Validation = service.Validation{} // Nobody has typed these entries now.
	} else if err := p.checkLaterChanges(r, result); err != nil {
		return nil, err
	}
	refusal := p.showResult(r, result, people.Plan{Intent: intent})
	p.Kept = result.Undone.Kept
	p.Lost = result.Undone.Lost
	for _, kept := range result.Undone.KeptSample {
		entry := fsm.NewItemEntry(kept.Key, r.Session.Item(kept.Table, kept.Key))
		p.KeptFirst = append(p.KeptFirst, tables.Hit{Table: kept.Table, Entry: entry})
	}
	for _, table := range slices.Sorted(maps.Keys(result.Undone.PartlyKeptKeys)) {
		keys := strings.Join(result.Undone.PartlyKeptKeys[table], ", ")
		p.Remarks = append(p.Remarks, "In "+table+", only the modified value of "+keys+" will stay. The other, permanent or temporary, is reverted.")
	}
	for _, table := range slices.Sorted(maps.Keys(result.Undone.RevertedModifiedKeys)) {
		keys := strings.Join(result.Undone.RevertedModifiedKeys[table], ", ")
		p.Remarks = append(p.Remarks, "In "+table+", "+keys+" will be reverted although modified since. Check the result below.")
	}
	for _, kept := range result.Undone.KeptTables {
		p.Remarks = append(p.Remarks, "The table "+kept.Table+" has been changed since, and will stay as it is now.")
	}
	p.IsSingle = p.key != nil || p.Entries == 1 && p.Kept == 0 && result.Undone.RevertedModified == 0 && len(result.Undone.KeptTables) == 0
	if refusal == nil && p.key != nil {
		p.warnOfLargerChange(r, result.Reverted.In(r.Table))
	}
	if refusal != nil || p.IsSingle || intent.Undo == people.UndoNewest {
		return &p.review, refusal
	}
	return &p.review, p.warnOfRemoval(r)
}

// checkLaterChanges returns an error if the undo would not give people the mail that they had, because of a later change.
func (p *undoPage) checkLaterChanges(r *request, dryRun service.Result) error {
	if p.key == nil {
		return r.desk().CheckUndo(r.Context(), p.index, dryRun)
	}
	if len(wholeChangeOf(r, dryRun.Reverted.In(r.Table))) > 1 {
		return nil // One entry of a larger change is not meant to restore everything; see warnOfLargerChange.
	}
	return r.desk().CheckUndo(r.Context(), dryRun.Reverted.Index, dryRun)
}

// warnOfLargerChange adds a warning if the entry was written together with others that it may depend on. For example, the undo of only
// the forward of a departure leaves the mailbox deleted, so the mail is rejected.
func (p *undoPage) warnOfLargerChange(r *request, reverted fsm.TableRecord) {
	if reverted.Way != fsm.WayCommand && reverted.Way != fsm.WayUndo {
		return // The entries of an import are independent.
	}
	records := wholeChangeOf(r, reverted)
	writesEntry := slices.ContainsFunc(records, func(record fsm.TableRecord) bool { return record.New != nil })
	if reverted.Together <= 1 && (len(records) <= 1 || !writesEntry) {
		return // So are those that somebody has selected in one table, and deleted.
	}
	item := "The change also has entries in tables that you may not read."
	if len(records) > 1 {
		whole := newChangeView(r, records, 0)
		item = strings.TrimSpace(cmp.Or(whole.Author(), "Somebody") + " " + whole.What + ". " + whole.Outcome)
		p.LargerChange = reverted.Index
	}
	p.Warnings = slices.Insert(p.Warnings, 0, &warning{
		Field:   "part",
		Title:   "This entry is part of a larger change, and the rest of that would stay",
		Items:   []string{item},
		Confirm: "Undo only this entry",
	})
}

// intent says how much the undo restores. That of the newest change restores the tables exactly, so only their problems are worth a question.
func (p *undoPage) intent(r *request) (people.Intent, error) {
	newest, err := r.Session.Changes(tables.Filter{NoCaches: true, Limit: 1})
	if err != nil {
		return people.Intent{}, err
	}
	if len(newest) > 0 && p.undoes(r, newest[0]) {
		return people.Intent{Undo: people.UndoNewest}, nil
	}
	return people.Intent{Undo: people.UndoOlder}, nil
}

// undoes reports whether the page undoes the whole change of which a record is a part.
func (p *undoPage) undoes(r *request, record fsm.TableRecord) bool {
	if p.key == nil {
		return record.Index == p.index
	}
	records, err := r.desk().RecordsAt(record.Index)
	isOnlyEntry := err == nil && len(records) == 1 && record.Table == r.Table && bytes.Equal(record.Key, p.key)
	return isOnlyEntry && (p.index == 0 || p.index == record.Index)
}

func (p *undoPage) commit(r *request) (response, error) {
	result, err := p.send(r, service.WriteOptions{If: tables.IfPreview(p.Seen)})
	if err != nil {
		return response{}, err
	}
	if p.key != nil {
		return redirectTo(savedEntryPath(r, p.key) + "&undone"), nil
	}
	return redirectTo(fmt.Sprintf("/changes?undone=%d&done=%d", p.index, result.Undone.Index)), nil
}

func (p *undoPage) send(r *request, opts service.WriteOptions) (service.Result, error) {
	return r.withQuorum(func(ctx context.Context) (service.Result, error) {
		if p.key != nil {
			return r.Session.UndoEntry(ctx, tables.UndoEntry{Table: r.Table, Key: p.key, Index: p.index, Amend: people.AmendDeparture}, opts)
		}
		amend, err := r.desk().AmenderFor(ctx, p.index)
		if err != nil {
			return service.Result{}, err
		}
		return r.Session.Undo(ctx, tables.UndoChange{Index: p.index, KeepModified: true, Amend: amend}, opts)
	})
}
