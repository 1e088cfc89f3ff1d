package console

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/domains"
	"postraft/ops/internal/role"
	"postraft/ops/internal/server/console/wording"
	"postraft/ops/tables"
)

const (
	errUnknownRecipients = wording.FormError("Nothing was saved: a copy cannot be kept, because a table that you cannot read decides " +
		"where this mail goes now. Ask your mail administrator, or name all recipients and untick “Keep a copy”.")

	errShadowedForward = wording.FormError("Nothing was saved: a table that you cannot change decides where this mail goes, " +
		"so the forward would have no effect. Ask your mail administrator.")
)

// forwardPage is the form for a holiday forward: a temporary alias, after which the address works as before.
type forwardPage struct {
	tableContext
	batchPreview
	lastDay

	Address  string
	To       string
	KeepCopy bool
	Note     string
}

func (*forwardPage) template() string { return "forward" }
func (*forwardPage) title() string    { return "Holiday forward" }

// forwardMail shows the form, or saves the forward.
func forwardMail(r *request) (response, error) {
	page := &forwardPage{
		tableContext: newTableContext(r),
		lastDay:      readLastDay(r),
		Address:      r.corrected(r.field("address")),
		To:           r.corrected(r.field("to")),
		KeepCopy:     r.checked("keep_copy") || !r.isPost(),
		Note:         r.field("note"),
	}
	if !page.Purpose.List {
		return response{}, api.Errorf(api.Refused, "table %s is not a table of aliases", r.Table)
	}
	if !r.isPost() {
		return show(page), nil
	}
	return previewOrCommit(r, page)
}

func (p *forwardPage) preview(r *request) (*review, error) {
	if p.Address == "" || p.To == "" || p.Until == "" {
		return nil, wording.FormError("Enter the address, where to forward its mail, and the last day.")
	}
	edit, err := p.plan(r)
	if err != nil {
		return nil, err
	}
	current, err := p.previewEdits(r, []tables.Edit{edit}, string(edit.Key), string(edit.Value), p.Until, string(p.Zone))
	if err != nil {
		return nil, err
	}

	p.IsSingle = true
	item := r.Session.Item(edit.Table, edit.Key)
	p.warnIfAny(p.implausibleWarning(fsm.Change{Key: edit.Key, Old: item.Current().Value, New: edit.Value}))
	if item.IsTemporary() && p.Entries > 0 {
		p.Warnings = append(p.Warnings, &warning{
			Field:   "replace",
			Title:   "This address already has a forward",
			Items:   []string{fmt.Sprintf("Its mail already goes to %.200s until %s.", item.Temporary.Value, wording.Time(item.Expires))},
			Confirm: "Replace that forward",
		})
	}
	return current, nil
}

// plan returns the temporary alias, in the table in which it takes effect.
func (p *forwardPage) plan(r *request) (tables.Edit, error) {
	key := r.Session.FoldKey(r.Table, []byte(p.Address))
	table := decidingTable(r, key)
	usual, err := r.Session.UsualAlias(r.Context(), table, key)
	switch {
	case err != nil:
		return tables.Edit{}, err
	case usual.IsShadowed || table != r.Table && r.Session.CheckTemporaryWritable(table) != nil:
		return tables.Edit{}, errShadowedForward
	case usual.IsUnknown && p.KeepCopy:
		return tables.Edit{}, errUnknownRecipients
	case len(usual.Values) == 0:
		usual.Values = []string{guessRecipients(r, table, string(key))}
	}

	details, err := p.details(r)
	if err != nil {
		return tables.Edit{}, err
	}
	lists := []string{p.To}
	if p.KeepCopy {
		lists = append(usual.Values, p.To)
	}
	return tables.Edit{Table: table, Key: key, Value: joinRecipients(lists), Details: details}, nil
}

func (p *forwardPage) commit(r *request) (response, error) {
	p.Zone.remember(r)
	return p.commitToEntry(r)
}

// joinRecipients returns one list with the recipients of several, each of them once.
func joinRecipients(lists []string) []byte {
	var recipients []string
	seen := map[string]bool{}
	for _, recipient := range role.SplitRecipients(strings.Join(lists, "\n")) {
		if folded := strings.ToLower(recipient); !seen[folded] {
			seen[folded] = true
			recipients = append(recipients, recipient)
		}
	}
	return []byte(strings.Join(recipients, ", "))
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
func decidingTable(r *request, key []byte) string {
	for _, table := range aliasTablesOf(r) {
		if table == r.Table || r.Session.Item(table, key).Current().Value != nil {
			return table
		}
	}
	return r.Table
}

// guessRecipients returns where a table that no relay is known to use sends the mail for an address without a forward.
func guessRecipients(r *request, table, address string) string {
	if value := r.Session.Item(table, []byte(address)).Permanent.Value; value != nil {
		return string(value)
	}
	at := strings.LastIndexByte(address, '@')
	if at < 0 {
		return address
	}
	// The new entry hides a catch-all.
	catchAll := string(r.Session.Item(table, []byte(address[at:])).Current().Value)
	if strings.HasPrefix(catchAll, "@") {
		return address[:at] + catchAll
	}
	return cmp.Or(catchAll, address)
}
