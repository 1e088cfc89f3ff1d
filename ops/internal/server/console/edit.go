package console

import (
	"context"
	"strings"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/server/console/wording"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
)

// Height of the field for a list of recipients, in lines.
const (
	minValueLines = 3
	maxValueLines = 16
)

// expiryLayout is how a form shows an expiry, in the relay's time zone.
const expiryLayout = "2006-01-02 15:04:05"

const (
	errProblems = wording.FormError("Nothing was saved yet, because this change would cause problems.")

	errPointlessExpiry = wording.FormError("Nothing was saved: when it expires, the entry would return to the same value. " +
		"To end the entry at that time, tick “Delete it when it expires”.")
)

// An entryForm creates, changes or deletes one entry.
//
// Text and Seen must stay together, so the form has autocomplete=off. Otherwise the browser's Back button would put an
// old text beside a new condition, and saving it would silently overwrite somebody else's change.
type entryForm struct {
	tableContext

	Key     string
	New     bool   // the key can be typed
	Text    string // the value as the field shows it
	Note    string
	Expires string // as it is typed; empty for a permanent entry
	Seen    string // see seenItem

	// Final deletes the entry when it expires, instead of returning to its permanent value.
	Final bool

	// Current is the entry as it is stored, for the description of a temporary one.
	Current fsm.Entry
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

// HasPermanent reports whether the stored entry has a permanent value.
func (f entryForm) HasPermanent() bool {
	return f.Current.Permanent != "" || f.Current.Value != "" && f.Current.Expires.IsZero()
}

// fill sets the fields of the form from an item.
func (f *entryForm) fill(item dict.Item) {
	f.Current = fsm.NewItemEntry(nil, item)
	f.Text = f.formatValue(f.Current.Value)
	f.Note = f.Current.Note
	f.Seen = seenItem(item)
	if item.IsTemporary() {
		f.Expires = item.Expires.Local().Format(expiryLayout)
	}
}

// seenItem returns the value of the field "seen", which identifies the item that a form is based on. It is empty if there was none.
func seenItem(item dict.Item) string {
	if item.Current().Value == nil {
		return ""
	}
	return string(fsm.IfItem(item))
}

// conditionOfSeen is the inverse of seenItem. A form from a node of version 1.1 has the ETag of the value instead.
func conditionOfSeen(seen string) fsm.Condition {
	if seen == "" {
		return fsm.IfAbsent
	}
	return fsm.Condition(strings.Trim(seen, `"`))
}

// details returns the note and the expiry in the form.
func (f entryForm) details(r *request) (tables.Details, error) {
	var details tables.Details
	if r.Form.Has("note") {
		details.Note = new(dict.CleanNote(f.Note))
	}
	if f.Expires == "" {
		return details, nil
	}
	details.DropPermanent = f.Final
	var err error
	details.Expires, err = dict.ParseExpiry(f.Expires, r.Session.Now())
	if err != nil {
		return tables.Details{}, wording.FormError(wording.Sentence(err.Error()))
	}
	return details, nil
}

// showNewEntry shows an empty entry form. A table of regular expressions has no single entries, so it gets the rule editor.
func showNewEntry(r *request) (response, error) {
	form := entryForm{tableContext: newTableContext(r), Key: string(r.Key), New: true}
	if !form.HasEntries {
		return redirectTo("/tables/" + r.Table + "/import"), nil
	}
	return show(form), nil
}

// saveEntry processes an entryForm. The key of an existing entry is in the query, where a browser preserves every
// byte. The key of a new entry is a field.
func saveEntry(r *request) (response, error) {
	form := entryForm{
		tableContext: newTableContext(r),
		Text:         r.corrected(r.Form.Get("value")),
		Note:         r.field("note"),
		Expires:      r.field("expires"),
		Seen:         r.field("seen"),
		Final:        r.checked("final"),
		New:          r.Key == nil,
	}
	if form.New {
		r.Key = []byte(r.field("key"))
	}
	form.Key = string(r.Key)
	stored := r.Session.Item(r.Table, r.FoldedKey())
	if !form.New {
		form.Current = fsm.NewItemEntry(nil, stored)
	}
	write := entryWrite{origin: form, form: form, key: r.FoldedKey()}
	if r.Form.Has("correct") {
		return show(form), nil
	}
	if action := r.field("do"); action == "delete" || action == "end" {
		write.details.OnlyTemporary = action == "end"
		return write.submit(r)
	}

	// A foreign key or an empty value is refused outright, so there is no point in asking for a confirmation first.
	write.value = []byte(form.parseValue(form.Text))
	if err := r.Session.RequireKey(r.Table, write.key); err != nil {
		return show(form), err
	}
	if err := dict.CheckUseful(write.key, write.value); err != nil {
		return show(form), err
	}
	var err error
	write.details, err = form.details(r)
	if err != nil {
		return show(form), err
	}
	if form.Expires != "" && !form.Final && !form.New && string(write.value) == form.parseValue(string(stored.Permanent.Value)) {
		return show(form), errPointlessExpiry
	}
	return write.submit(r)
}

// An entryWrite is the change of one entry that a form asks for.
type entryWrite struct {
	origin page      // the form, which is shown again after an error
	form   entryForm // the same input as an entry form, for a conflictPage

	key     []byte
	value   []byte // nil deletes the entry
	details tables.Details
}

// submit makes the change, provided that the entry is still as the form has seen it. If the change looks wrong or would cause
// problems, the person has to confirm exactly this input first.
func (w entryWrite) submit(r *request) (response, error) {
	result, err := w.send(r, true)
	if err != nil {
		return w.failed(r, err)
	}
	if len(result.Review.Problems) > 0 {
		r.problems = newProblemsView(result.Review, maxShownProblems)
	}
	if result.Refusal != nil {
		return show(w.origin), result.Refusal
	}
	if err := w.checkConfirmed(r); err != nil {
		return show(w.origin), err
	}

	r.problems = nil
	if _, err := w.send(r, false); err != nil {
		return w.failed(r, err)
	}
	return redirectTo(savedEntryPath(r, w.key)), nil
}

// A confirmation asks the person to confirm the change of one entry.
type confirmation struct {
	Input string // identifies the input that the confirmation is for

	// HasTwoWarnings is true if the entry both looks wrong and causes problems. The problems then have a checkbox of their own.
	HasTwoWarnings bool
}

// checkConfirmed returns why the change needs a confirmation that the request lacks, or nil.
func (w entryWrite) checkConfirmed(r *request) error {
	var objection error
	if w.value != nil {
		old := r.Session.Item(r.Table, w.key).Current().Value
		objection = w.form.checkPlausible(fsm.Change{Key: w.key, Old: old, New: w.value})
	}
	asked := &confirmation{
		Input:          inputDigest(string(w.key), string(w.value), r.field("do")),
		HasTwoWarnings: objection != nil && r.problems != nil,
	}
	if objection == nil && r.problems != nil {
		objection = errProblems
	}

	// A form from a node of version 1.1 has neither the field "previewed" nor a second checkbox.
	lacksSecond := asked.HasTwoWarnings && r.PostForm.Has("previewed") && !r.checked("problems")
	if objection == nil || r.checked("sure") && !r.editedSincePreview(asked.Input) && !lacksSecond {
		return nil
	}
	r.confirmation = asked
	return objection
}

func (w entryWrite) send(r *request, dryRun bool) (service.Result, error) {
	write := &tables.WriteEntry{Table: r.Table, Key: w.key, Value: w.value, Details: w.details}
	opts := service.WriteOptions{DryRun: dryRun, If: tables.IfEntry(r.Table, w.key, conditionOfSeen(w.form.Seen).Holds)}
	return r.withQuorum(func(ctx context.Context) (service.Result, error) {
		return r.Session.Submit(ctx, write, opts)
	})
}

// conflictPage shows the current version of an entry beside the one that could not be saved.
type conflictPage struct {
	entryForm // the caller's version, now based on the current one

	Theirs string       // the current value
	Last   tables.Event // the change that has produced it
	Action string       // "delete" or "end" if the caller did not want to write the entry
}

func (conflictPage) template() string { return "conflict" }

// failed returns the response to an error. That is a conflictPage if somebody else has changed the entry.
func (w entryWrite) failed(r *request, err error) (response, error) {
	if !api.HasKind(err, api.Changed) {
		return show(w.origin), err
	}
	current := r.Session.Item(r.Table, w.key)
	if w.isDone(current) {
		// The form has probably been sent twice.
		return redirectTo(savedEntryPath(r, w.key)), nil
	}
	conflict := api.Errorf(api.Changed, "nothing was saved: somebody else has changed this entry since you opened it")
	if w.form.Seen == "" {
		conflict = api.Errorf(api.Changed, "nothing was saved: this entry already exists")
	}

	page := conflictPage{entryForm: w.form, Last: r.Session.LastChange(r.Table, w.key)}
	page.Key = string(w.key)
	page.New = false
	page.Seen = seenItem(current)
	page.Current = fsm.NewItemEntry(nil, current)
	page.Theirs = page.formatValue(page.Current.Value)
	if w.value == nil {
		page.Action = r.field("do")
	}
	return show(page), conflict
}

// isDone reports whether an item already is what the write would make of it.
func (w entryWrite) isDone(item dict.Item) bool {
	if w.details.OnlyTemporary {
		return !item.IsTemporary()
	}
	layer := item.Current()
	sameNote := w.details.Note == nil || *w.details.Note == layer.Note
	// A duration gives a slightly later expiry each time.
	sameExpiry := w.details.Expires.Sub(item.Expires).Abs() < time.Minute
	sameEnd := !w.details.DropPermanent || item.Permanent.Value == nil
	return fsm.IfValue(w.value).Holds(item) && sameNote && sameExpiry && sameEnd
}
