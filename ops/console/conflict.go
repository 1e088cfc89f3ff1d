package console

import (
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// conflictPage shows the current version of an entry beside the one that could not be saved.
type conflictPage struct {
	entryForm // the caller's version, now based on the current one

	Theirs string       // the current value
	Last   tables.Event // the change that has produced it
	Action string       // "delete" or "end" if the caller did not want to write the entry
}

func (conflictPage) template() string { return "conflict" }

// conflict returns the response to a form whose entry somebody has changed since it was opened.
func (f *entryForm) conflict(r *request) (response, error) {
	current := r.Session.Item(r.Table, f.write.Key)
	if isWritten(f.write, current) {
		// The form has probably been sent twice.
		return redirectTo(savedEntryPath(r, f.write.Key)), nil
	}
	err := api.Errorf(api.Changed, "nothing was saved: somebody else has changed this entry since you opened it")
	if f.Seen == "" {
		err = api.Errorf(api.Changed, "nothing was saved: this entry already exists")
	}

	page := conflictPage{entryForm: *f, Last: r.Session.LastChange(r.Table, f.write.Key)}
	page.Key = string(f.write.Key)
	page.New = false
	page.review = review{Seen: seenItem(current)}
	page.Current = fsm.NewItemEntry(nil, current)
	page.Theirs = page.formatValue(page.Current.Value)
	if page.Afterwards == "" {
		page.Afterwards = page.formatValue(page.Current.Permanent)
	}
	if f.write.Value == nil {
		page.Action = r.field("do")
	}
	return show(page), err
}

// isWritten reports whether an item already is what a write would make of it.
func isWritten(write tables.WriteEntry, item dict.Item) bool {
	if write.OnlyTemporary {
		return !item.IsTemporary()
	}
	sameNote := write.Note == nil || *write.Note == item.Current().Note
	// A duration gives a slightly later expiry each time.
	sameExpiry := write.Expires.Sub(item.Expires).Abs() < time.Minute
	sameEnd := !write.DropPermanent || item.Permanent.Value == nil
	samePermanent := write.Permanent == nil || *write.Permanent == string(item.Permanent.Value)
	return fsm.IfValue(write.Value).Holds(item) && sameNote && sameExpiry && sameEnd && samePermanent
}
