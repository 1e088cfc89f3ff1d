package console

import (
	"context"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
)

// Height of the field for a list of recipients, in lines.
const (
	minValueLines = 4
	maxValueLines = 16
)

// An entryForm creates, changes or deletes one entry.
//
// Text and Seen must stay together, so the form has autocomplete=off. Otherwise the browser's Back button would put an
// old text beside a new ETag, and saving it would silently overwrite somebody else's change.
type entryForm struct {
	tableContext

	Key  string
	New  bool   // the key can be typed
	Text string // the value as the field shows it
	Seen string // ETag of the value that Text is based on; empty if there was no entry

	// Doubtful is true if Text does not seem to suit the table. The form then asks for a confirmation.
	Doubtful bool
}

func (entryForm) template() string { return "edit" }

func (f entryForm) title() string {
	if f.New {
		return "New " + f.Purpose.Noun
	}
	return f.Key
}

// Lines returns the height of the value field, which leaves room for one more recipient.
func (f entryForm) Lines() int {
	lines := strings.Count(f.Text, "\n") + 2
	return min(max(lines, minValueLines), maxValueLines)
}

// showNewEntry shows an empty entry form. A pattern table has no single entries, so it gets the rule editor.
func showNewEntry(r *request) (response, error) {
	form := entryForm{tableContext: newTableContext(r), Key: string(r.Key), New: true}
	if form.Rules {
		return redirectTo("/tables/" + r.Table + "/import"), nil
	}
	return show(form), nil
}

// saveEntry processes an entryForm. The key of an existing entry is in the query, where a browser preserves every
// byte. The key of a new entry is a field.
func saveEntry(r *request) (response, error) {
	form := entryForm{
		tableContext: newTableContext(r),
		Text:         r.Form.Get("value"),
		Seen:         r.field("seen"),
		New:          r.Key == nil,
	}
	if form.New {
		r.Key = []byte(r.field("key"))
	}
	form.Key = string(r.Key)
	key := r.FoldedKey()
	if r.field("do") == "delete" {
		return submitEntry(r, form, form, key, nil)
	}

	// A foreign key or an empty value is refused outright, so there is no point in asking for a confirmation first.
	value := []byte(form.parseValue(form.Text))
	if err := r.Session.RequireKey(r.Table, key); err != nil {
		return show(form), err
	}
	if err := dict.CheckUseful(key, value); err != nil {
		return show(form), err
	}
	if !r.checked("sure") {
		change := fsm.Change{Key: key, Old: r.Session.CurrentValue(r.Table, key), New: value}
		if err := form.checkPlausible(change); err != nil {
			form.Doubtful = true
			return show(form), err
		}
	}
	return submitEntry(r, form, form, key, value)
}

// conflictPage shows the current version of an entry beside the one that could not be saved.
type conflictPage struct {
	entryForm // the caller's version, now based on the current one

	Theirs string       // the current value
	Last   tables.Event // the change that has produced it
	Delete bool         // the caller wanted to delete the entry
}

func (conflictPage) template() string { return "conflict" }

// submitEntry writes an entry, or deletes it if value is nil, provided that it still has the ETag form.Seen. If it does
// not, the response is a conflictPage. After any other error, it is the page origin.
func submitEntry(r *request, origin page, form entryForm, key, value []byte) (response, error) {
	_, err := r.withQuorum(func(ctx context.Context) (service.Result, error) {
		return r.Session.WriteEntry(ctx, service.EntryRequest{
			Table:  r.Table,
			Key:    key,
			Value:  value,
			Accept: func(current []byte) bool { return sameETag(api.EntryETag(current), form.Seen) },
		})
	})
	if err == nil {
		return redirectTo(savedEntryPath(r, key)), nil
	}
	if !api.HasKind(err, api.Changed) {
		return show(origin), err
	}

	current := r.Session.CurrentValue(r.Table, key)
	if api.EntryETag(current) == api.EntryETag(value) {
		// The form has probably been sent twice.
		return redirectTo(savedEntryPath(r, key)), nil
	}
	conflict := api.Errorf(api.Changed, "nothing was saved: somebody else has changed this entry since you opened it")
	if form.Seen == "" {
		conflict = api.Errorf(api.Changed, "nothing was saved: this entry already exists")
	}

	form.Key = string(key)
	form.New = false
	form.Seen = api.EntryETag(current)
	return show(conflictPage{
		entryForm: form,
		Theirs:    form.formatValue(string(current)),
		Last:      r.Session.LastChange(r.Table, key),
		Delete:    value == nil,
	}), conflict
}

// sameETag compares two ETags, with or without their quotes.
func sameETag(a, b string) bool {
	return strings.Trim(a, `"`) == strings.Trim(b, `"`)
}
