package console

import (
	"context"
	"errors"
	"net/url"
	"strings"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/console/wording"
	"postraft/ops/helpdesk"
	"postraft/ops/helpdesk/people"
	"postraft/ops/service"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// Height of the field for a list of recipients, in lines.
const (
	minValueLines = 3
	maxValueLines = 16
)

// expiryLayout is how a form shows an expiry, in the form's time zone.
const expiryLayout = "2006-01-02 15:04:05"

const (
	errPointlessExpiry = wording.FormError("Nothing was saved: when it expires, the entry would return to the same value. " +
		"To end the entry at that time, tick “Delete it when it expires”.")

	errLostPermanent = wording.FormError("Nothing was saved: the recipients for afterwards only apply if the entry expires and is not deleted.")

	errEndlessDeparture = wording.FormError("Nothing was saved: the forward for a person who has left needs an end, which may be years away.")

	errEmptyPermanent = wording.FormError("Nothing was saved: enter the recipients for afterwards, or tick “Delete it when it expires”.")
)

// An entryForm creates, changes or deletes one entry.
//
// Its Seen identifies the item that the form is based on; see seenItem. Text and Seen must stay together, so the form has
// autocomplete=off. Otherwise the browser's Back button would put an old text beside a new condition, and saving it would silently
// overwrite somebody else's change.
type entryForm struct {
	tableContext
	review

	Key     string
	New     bool   // the key can be typed
	Text    string // the value as the field shows it
	Note    string
	Expires string // as it is typed; empty for a permanent entry

	// Zone is the time zone of Expires. It is the relay's, unless the form has a field for it; see HasZoneField.
	Zone zoneName

	// Domain completes a new key that is typed without one. It may be empty.
	Domain string

	// Afterwards is the text for the permanent value of a temporary list; see HasTwoLists.
	Afterwards string

	// Final deletes the entry when it expires, instead of returning to its permanent value.
	Final bool

	// Current is the entry as it is stored, for the description of a temporary one.
	Current fsm.Entry

	// Others are the forwards for the other addresses of a departed person. They follow the recipients and the expiry of this entry.
	Others []people.Entry

	// NeedsEnd is true for the forward of a departed person. Without an expiry, nothing would tell it from a list with one member.
	NeedsEnd bool

	write tables.WriteEntry // what the submitted form asks for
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

// HasTwoLists reports whether the stored entry has one list of recipients until it expires, and another for afterwards.
func (f entryForm) HasTwoLists() bool {
	return f.Purpose.List && f.Current.Permanent != ""
}

// IsOnlyForward reports whether the stored entry is a temporary alias without a permanent value, such as the holiday forward of a mailbox.
func (f entryForm) IsOnlyForward() bool {
	return f.Purpose.List && !f.Current.Expires.IsZero() && f.Current.Permanent == ""
}

// HasZoneField reports whether the stored entry is a forward. Its last day was entered in a time zone, so a new one is too.
func (f entryForm) HasZoneField() bool {
	return f.Purpose.List && !f.Current.Expires.IsZero()
}

// chooseZone sets Zone for the entry of a key. It must be called before fill.
func (f *entryForm) chooseZone(r *request, key []byte) {
	isForward := f.Purpose.List && r.Session.Item(r.Table, key).IsTemporary()
	switch {
	case r.Form.Has("zone"):
		f.Zone = zoneName(r.field("zone"))
	case isForward:
		f.Zone = rememberedZone(r)
	}
}

func (f *entryForm) fill(item dict.Item) {
	f.Current = fsm.NewItemEntry(nil, item)
	f.Text = f.formatValue(f.Current.Value)
	f.Afterwards = f.formatValue(f.Current.Permanent)
	f.Note = f.Current.Note
	f.Seen = seenItem(item)
	if item.IsTemporary() {
		f.Expires = item.Expires.In(f.Zone.location()).Format(expiryLayout)
	}
}

// seenItem returns the value of the field "seen", which identifies the item that a form is based on. It is empty if there was none.
func seenItem(item dict.Item) string {
	if item.Current().Value == nil {
		return ""
	}
	return string(fsm.IfItem(item))
}

// conditionOfSeen is the inverse of seenItem.
func conditionOfSeen(seen string) fsm.Condition {
	if seen == "" {
		return fsm.IfAbsent
	}
	return fsm.Condition(seen)
}

// detailsOf returns the note of a form, and an expiry as it was typed, which may be empty.
func detailsOf(r *request, expires string, zone *time.Location) (tables.Details, error) {
	var details tables.Details
	if r.Form.Has("note") {
		details.Note = new(dict.CleanNote(r.field("note")))
	}
	if expires == "" {
		return details, nil
	}
	var err error
	details.Expires, err = dict.ParseExpiry(expires, r.Session.Now().In(zone))
	if err != nil {
		return tables.Details{}, wording.FormError(wording.Sentence(err.Error()))
	}
	return details, nil
}

// showNewEntry shows an empty entry form. A table of regular expressions has no single entries, so it gets the rule editor.
func showNewEntry(r *request) (response, error) {
	form := entryForm{tableContext: newTableContext(r), Key: string(r.Key), Domain: r.field("domain"), New: true}
	if !form.HasEntries {
		return redirectTo("/tables/" + r.Table + "/import"), nil
	}
	return show(form), nil
}

// saveEntry processes an entryForm. The key of an existing entry is in the query, where a browser preserves every
// byte. The key of a new entry is a field.
func saveEntry(r *request) (response, error) {
	form := readEntryForm(r)
	if err := form.findOthers(r); err != nil {
		return show(form), err
	}
	if err := form.parse(r); err != nil {
		return show(form), err
	}
	resp, err := previewOrCommit(r, form)
	if errors.Is(err, opresult.ErrChanged) {
		return form.conflict(r)
	}
	return resp, err
}

func readEntryForm(r *request) *entryForm {
	form := &entryForm{
		tableContext: newTableContext(r),
		Text:         r.corrected(r.Form.Get("value")),
		Afterwards:   r.corrected(r.Form.Get("afterwards")),
		Note:         r.field("note"),
		Expires:      r.field("expires"),
		Domain:       r.field("domain"),
		Final:        r.checked("final"),
		New:          r.Key == nil,
	}
	if !form.New {
		form.chooseZone(r, r.FoldedKey())
	}
	if !form.New && r.field("do") == "end" && !r.Form.Has("value") {
		// Such a button has no fields beside it. If there is a question, the form must still show the entry.
		form.fill(r.Session.Item(r.Table, r.FoldedKey()))
	}
	form.Seen = r.field("seen")
	if form.New {
		key := r.corrected(r.field("key"))
		if form.Domain != "" && key != "" && !strings.Contains(key, "@") {
			key += "@" + form.Domain
		}
		r.Key = []byte(key)
	} else {
		form.Current = fsm.NewItemEntry(nil, r.Session.Item(r.Table, r.FoldedKey()))
	}
	form.Key = string(r.Key)
	if !r.Form.Has("afterwards") {
		form.Afterwards = form.formatValue(form.Current.Permanent)
	}
	return form
}

// findOthers sets Others and NeedsEnd.
func (f *entryForm) findOthers(r *request) error {
	if f.New || !f.Purpose.List {
		return nil
	}
	// The other forwards are not covered by Seen, so they must be read from current tables.
	return r.Session.WithQuorum(r.Context(), func(context.Context) error {
		return f.findOtherForwards(r, string(r.FoldedKey()), r.Session.Item(r.Table, r.FoldedKey()))
	})
}

// parse validates the form, and sets write.
func (f *entryForm) parse(r *request) error {
	f.write = tables.WriteEntry{Table: r.Table, Key: r.FoldedKey()}
	if action := r.field("do"); action == "delete" || action == "end" {
		f.write.OnlyTemporary = action == "end"
		return nil
	}

	f.write.Value = []byte(f.parseValue(f.Text))
	if err := r.Session.RequireKey(r.Table, f.write.Key); err != nil {
		return err
	}
	if f.NeedsEnd && f.Expires == "" {
		return errEndlessDeparture
	}
	var err error
	f.write.Details, err = f.Zone.details(r, f.Expires)
	f.write.DropPermanent = f.Final && f.Expires != ""
	if err != nil || f.New {
		return err
	}

	returns := f.Expires != "" && !f.Final
	stored := r.Session.Item(r.Table, f.write.Key)
	permanent := f.parseValue(string(stored.Permanent.Value))
	if afterwards := f.parseValue(f.Afterwards); f.HasTwoLists() && afterwards != permanent {
		switch {
		case afterwards == "" && returns:
			return errEmptyPermanent
		case afterwards != "" && !returns:
			return errLostPermanent
		case returns:
			f.write.Permanent = &afterwards
			permanent = afterwards
		}
	}
	if returns && string(f.write.Value) == permanent {
		return errPointlessExpiry
	}
	f.keepUnedited(stored)
	return nil
}

// keepUnedited writes the stored value and expiry if their fields are as the form has shown them. A field cannot show everything: a list
// loses its separators, and a local time is ambiguous in the hour in which the clocks go back.
func (f *entryForm) keepUnedited(stored dict.Item) {
	shown := entryForm{tableContext: f.tableContext, Zone: f.Zone}
	shown.fill(stored)
	if shown.Seen != "" && strings.ReplaceAll(f.Text, "\r\n", "\n") == shown.Text {
		f.write.Value = stored.Current().Value
	}
	if stored.IsTemporary() && f.Expires == shown.Expires {
		f.write.Expires = stored.Expires
	}
}

// preview fails with opresult.ErrChanged unless the entry is still as the form has seen it.
func (f *entryForm) preview(r *request) (*review, error) {
	f.review = review{
		Seen:      f.Seen,
		Previewed: inputDigest(string(f.write.Key), string(f.write.Value), f.parseValue(f.Afterwards), r.field("do")),
		IsSingle:  true,
	}
	result, err := f.send(r, service.WriteOptions{DryRun: true, SkipEffects: true})
	if err != nil {
		return nil, err
	}
	return &f.review, f.assess(r, result, people.Plan{})
}

// commit leads to the page of the entry, or back to that of the person in the field "person".
func (f *entryForm) commit(r *request) (response, error) {
	result, err := f.send(r, service.WriteOptions{})
	if err != nil {
		return response{}, err
	}
	if f.HasZoneField() && !f.write.Expires.IsZero() {
		f.Zone.remember(r)
	}
	if r.field("person") != "" {
		return redirectWithDone("/person", url.Values{"address": {r.field("person")}}, result.Index), nil
	}
	return redirectTo(savedEntryPath(r, f.write.Key)), nil
}

func (f *entryForm) send(r *request, opts service.WriteOptions) (service.Result, error) {
	opts.If = tables.IfEntry(r.Table, f.write.Key, conditionOfSeen(f.Seen).Holds)
	return r.withQuorum(func(ctx context.Context) (service.Result, error) {
		return r.Session.Submit(ctx, f.operation(), opts)
	})
}

// operation returns the write of the entry. If that changes its recipients or its expiry, Others follow in the same atomic change.
func (f *entryForm) operation() tables.Operation {
	isSameForward := string(f.write.Value) == f.Current.Value && f.write.Expires.Equal(f.Current.Expires)
	if len(f.Others) == 0 || isSameForward {
		return &f.write
	}
	edits := []tables.Edit{{Table: f.write.Table, Key: f.write.Key, Value: f.write.Value, Details: f.write.Details}}
	for _, other := range f.Others {
		edits = append(edits, helpdesk.FollowForward(other, f.write.Value, f.write.Expires))
	}
	return &tables.EditEntries{Edits: edits}
}
