package console

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strings"
	"time"
	"unicode/utf8"

	"postraft/ops/helpdesk/people"
	"postraft/ops/route"
	"postraft/ops/tables"
)

// entryRouteTimeout limits the trace on the page of an entry. One of Postfix's other tables may hang.
const entryRouteTimeout = 5 * time.Second

// entryPage shows one entry with its form, its history, and the fate of mail for its key.
type entryPage struct {
	entryForm
	changeList

	Entry    tables.Explanation
	Editable bool     // the key is that of an entry or a network, and not only a text to test rules with
	Binary   bool     // a browser would alter the value, so it cannot be edited
	Route    *outcome // nil if the key is not an address or the trace has failed

	AfterForward string // what happens when a temporary alias without a permanent value expires; empty for any other entry

	OffersHoliday bool // the page has a link to the form for a holiday forward
}

func (entryPage) template() string { return "entry" }

func (p entryPage) title() string {
	return cmp.Or(p.Entry.Asked, "Empty key")
}

func showEntry(r *request) (response, error) {
	// A table can contain keys that are not folded. A link to such an entry must not lead to another one.
	lookup, err := r.Session.Get(r.Table, r.Key, true)
	if err == nil && !lookup.Found {
		lookup, err = r.Session.Get(r.Table, r.Key, false)
	}
	if err != nil {
		return response{}, err
	}
	history, err := r.Session.Changes(tables.Filter{Table: r.Table, Key: []byte(lookup.Asked)})
	if err != nil {
		return response{}, err
	}

	page := entryPage{
		entryForm:  entryForm{tableContext: newTableContext(r), Key: lookup.Asked},
		changeList: newChangeList(r, history),
		Entry:      lookup,
	}
	for _, step := range page.Steps {
		if whole := wholeChangeOf(r, step.In(r.Table)); len(whole) > 1 {
			step.PartOf = describeEvent(r, whole)
		}
	}
	page.Editable = !page.Rules || page.HasEntries && isNetwork(page.Key)
	if page.Editable {
		page.chooseZone(r, []byte(page.Key))
		page.fill(r.Session.Item(r.Table, []byte(page.Key)))
		page.Binary = !utf8.ValidString(page.Current.Value) || strings.ContainsAny(page.Current.Value, "\r\n")
		page.Text = r.corrected(page.Text)
		page.Afterwards = r.corrected(page.Afterwards)
	}
	hasLocalPart := strings.Index(lookup.Asked, "@") > 0
	if hasLocalPart && !page.Purpose.Blocks {
		page.Route = tryRoute(r, lookup.Asked)
	}
	if page.Purpose.List {
		page.OffersHoliday = page.CanForward && page.Route != nil && !hasLeft(r, page.Key)
		page.AfterForward = describeEndOfForward(r, page.Key)
		err = page.findOtherForwards(r, page.Key, r.Session.Item(r.Table, []byte(page.Key)))
	}
	return show(page), err
}

// hasLeft reports whether an address is known to be that of a person who has left.
func hasLeft(r *request, address string) bool {
	ctx, cancel := context.WithTimeout(r.Context(), entryRouteTimeout)
	defer cancel()
	var hasLeft bool
	err := r.desk().WithPeople(ctx, func(directory *people.Directory) error {
		hasLeft = directory.HasLeft(address)
		return nil
	})
	return err == nil && hasLeft
}

// describeEndOfForward traces the mail for an address without its alias, if that alias is only temporary. Otherwise it returns "".
func describeEndOfForward(r *request, address string) string {
	alias := r.Session.Item(r.Table, []byte(address))
	if !alias.IsTemporary() || alias.Permanent.Value != nil {
		return ""
	}
	return describeExpiry(r, r.Table, address, alias)
}

// tryRoute traces a message to an address. It returns nil on failure, because the page is useful without the trace.
func tryRoute(r *request, address string) *outcome {
	ctx, cancel := context.WithTimeout(r.Context(), entryRouteTimeout)
	defer cancel()
	result, err := r.reviewer().Route(ctx, route.Mail{To: address})
	if err != nil {
		return nil
	}
	shown := newOutcome(result)
	isRefusedByRule := result.Cause == "" && (result.Result == route.Rejected || result.Result == route.Deferred)
	if !isRefusedByRule {
		return shown
	}
	if isInternalList(ctx, r, address) {
		shown.markInternal()
	} else {
		shown.Remarks = append(shown.Remarks, "This is the result for an external sender.")
	}
	return shown
}

// isInternalList reports whether an address is known to be a list to which the site's own users can write.
func isInternalList(ctx context.Context, r *request, address string) bool {
	var isInternal bool
	err := r.desk().WithPeople(ctx, func(directory *people.Directory) error {
		isInternal = len(directory.Members(address)) > 0 && directory.AcceptsInternalMail(address)
		return nil
	})
	return err == nil && isInternal
}

// savedEntryPath returns the path of an entry's page, with the confirmation of its last change.
func savedEntryPath(r *request, key []byte) string {
	lastChange := r.Session.LastChange(r.Table, key)
	return fmt.Sprintf("/tables/%s/entry?key=%s&done=%d", r.Table, url.QueryEscape(string(key)), lastChange.Index)
}
