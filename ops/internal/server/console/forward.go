package console

import (
	"slices"
	"strings"
	"time"

	"postraft/ops/api"
	"postraft/ops/internal/domains"
	"postraft/ops/internal/role"
	"postraft/ops/internal/server/console/wording"
)

// forwardPage is the form for a holiday forward: a temporary alias, after which the address works as before.
type forwardPage struct {
	tableContext

	Address  string
	To       string
	Until    string // the last day
	KeepCopy bool
	Note     string
	Today    string // the earliest value for Until

	// Replaces identifies a forward that the address already has, and that the person has been told about. It may be empty.
	Replaces string
}

func (forwardPage) template() string { return "forward" }
func (forwardPage) title() string    { return "Holiday forward" }

// newForwardPage returns the form with the fields of the request. It fails if the table has no aliases.
func newForwardPage(r *request) (forwardPage, error) {
	page := forwardPage{
		tableContext: newTableContext(r),
		Address:      r.field("address"),
		To:           r.corrected(r.field("to")),
		Until:        r.field("until"),
		KeepCopy:     r.checked("keep_copy") || !r.isPost(),
		Note:         r.field("note"),
		Today:        r.Session.Now().Format(time.DateOnly),
		Replaces:     r.field("seen"),
	}
	if !page.Purpose.List {
		return forwardPage{}, api.Errorf(api.Refused, "table %s is not a table of aliases", r.Table)
	}
	return page, nil
}

// showForwardForm shows the empty form.
func showForwardForm(r *request) (response, error) {
	page, err := newForwardPage(r)
	if err != nil {
		return response{}, err
	}
	return show(page), nil
}

// saveForward processes the form.
func saveForward(r *request) (response, error) {
	page, err := newForwardPage(r)
	if err != nil {
		return response{}, err
	}
	if r.Form.Has("correct") {
		return show(page), nil
	}
	if page.Address == "" || page.To == "" || page.Until == "" {
		return show(page), wording.FormError("Enter the address, where to forward its mail, and the last day.")
	}
	key := r.Session.FoldKey(r.Table, []byte(page.Address))
	if err := r.Session.RequireKey(r.Table, key); err != nil {
		return show(page), err
	}

	aliasTables := aliasTablesOf(r)
	table := decidingTable(r, aliasTables, key)
	if table != r.Table && r.Session.CheckWritable(table) != nil {
		return show(page), api.Errorf(api.Refused, "mail for this address is decided by table %s, which you cannot change", table)
	}
	r.Table = table

	item := r.Session.Item(r.Table, key)
	recipients := page.recipients(usualRecipients(r, aliasTables, string(key)))
	form := entryForm{
		tableContext: page.tableContext,
		Text:         strings.Join(recipients, "\n"),
		Note:         page.Note,
		Expires:      page.Until,
		Seen:         seenItem(item),
	}
	write := entryWrite{origin: page, form: form, key: key, value: []byte(form.parseValue(form.Text))}
	write.details, err = form.details(r)
	if err != nil {
		return show(page), err
	}
	if item.IsTemporary() && page.Replaces != form.Seen && !write.isDone(item) {
		page.Replaces = form.Seen
		return show(page), api.Errorf(api.Changed, "nothing was saved yet: mail for this address already goes to %.200s until %s. "+
			"Save again to replace that", item.Temporary.Value, wording.Time(item.Expires))
	}
	return write.submit(r)
}

// recipients returns who gets the mail during the holiday.
func (p forwardPage) recipients(usual string) []string {
	var recipients []string
	if p.KeepCopy {
		recipients = role.SplitRecipients(usual)
	}
	for _, to := range role.SplitRecipients(p.To) {
		if !slices.ContainsFunc(recipients, func(other string) bool { return strings.EqualFold(to, other) }) {
			recipients = append(recipients, to)
		}
	}
	return recipients
}

// aliasTablesOf returns the tables of virtual_alias_maps that the caller may read, in Postfix's order. If the request is about another
// table, it returns only that one.
func aliasTablesOf(r *request) []string {
	var names []string
	// After an error, the request's own table is all that is known.
	r.Session.WithDomains(r.Context(), func(site domains.Site) error {
		names = site.Tables[domains.AliasMaps]
		return nil
	})
	if r.Table != "" && !slices.Contains(names, r.Table) {
		return []string{r.Table}
	}
	return names
}

// decidingTable returns the table in which a forward takes effect. That is the request's own, unless Postfix finds the key in an
// earlier one.
func decidingTable(r *request, aliasTables []string, key []byte) string {
	for _, table := range aliasTables {
		if table == r.Table || r.Session.Item(table, key).Current().Value != nil {
			return table
		}
	}
	return r.Table
}

// usualRecipients returns where the tables send the mail for an address without a forward. An alias that names its own address
// delivers to that mailbox.
func usualRecipients(r *request, aliasTables []string, address string) string {
	for _, table := range aliasTables {
		if value := r.Session.Item(table, []byte(address)).Permanent.Value; value != nil {
			return string(value)
		}
	}
	at := strings.LastIndexByte(address, '@')
	if at < 0 {
		return address
	}
	// The new entry hides a catch-all.
	for _, table := range aliasTables {
		catchAll := string(r.Session.Item(table, []byte(address[at:])).Current().Value)
		if strings.HasPrefix(catchAll, "@") {
			return address[:at] + catchAll
		}
		if catchAll != "" {
			return catchAll
		}
	}
	return address
}
