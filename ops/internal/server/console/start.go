package console

import (
	"cmp"
	"slices"
	"time"

	"postraft/ops/internal/role"
	"postraft/ops/route"
)

// startPage traces a message. Until an address is entered, it is the overview, with the common tasks.
type startPage struct {
	Route       *route.Result // nil if no address was entered
	UnknownUser bool          // the message is rejected, and creating an alias would fix that
	HasOptions  bool          // more than the recipient was entered

	// These are the tables in which the caller can create an alias or block a sender.
	Aliases []string
	Senders []string

	Overview *overview // nil if an address was entered
}

// recentChanges is the number of changes on the overview.
const recentChanges = 6

// An overview has the figures of the cluster, as far as the caller may see them.
type overview struct {
	Relays relaysPage

	Tables    int
	Entries   int
	Temporary int

	Changes int // in the last seven days
	Recent  changeList
}

func newOverview(r *request) (*overview, error) {
	relays, err := newRelaysPage(r)
	if err != nil {
		return nil, err
	}
	summaries, err := summarizeTables(r)
	if err != nil {
		return nil, err
	}
	o := &overview{Relays: relays, Tables: len(summaries)}
	for _, table := range summaries {
		o.Entries += table.Entries
		o.Temporary += table.Temporary
	}

	records, err := allChanges(r)
	if err != nil {
		return nil, err
	}
	weekAgo := time.Now().AddDate(0, 0, -7)
	for change := range groupByChange(records) {
		if change[0].Time.After(weekAgo) {
			o.Changes++
		}
		if len(o.Recent.Steps) < recentChanges {
			o.Recent.Steps = append(o.Recent.Steps, newChangeView(r, change, rowsPerChange))
		}
	}
	return o, nil
}

func (*startPage) template() string { return "start" }

func (p *startPage) title() string {
	if p.Overview != nil {
		return "Overview"
	}
	return "Trace a message"
}

// showStart shows the start page.
func showStart(r *request) (response, error) {
	page := &startPage{}
	page.findWritableTables(r)

	mail := route.Mail{
		To:      r.field("address"),
		From:    r.field("from"),
		Client:  r.field("client"),
		Helo:    r.field("helo"),
		Login:   r.field("login"),
		Service: r.field("service"),
	}
	page.HasOptions = mail != route.Mail{To: mail.To}
	if mail.To == "" {
		var err error
		page.Overview, err = newOverview(r)
		return show(page), err
	}
	result, err := r.Session.Route(r.Context(), mail)
	if err != nil {
		return show(page), err
	}
	page.Route = &result
	page.UnknownUser = result.Result == route.Rejected && result.Cause == route.CauseUnknownRecipient

	return show(page), nil
}

// findWritableTables sets Aliases and Senders.
func (p *startPage) findWritableTables(r *request) {
	roles := r.Session.Roles(r.Context())
	for _, table := range r.Session.TableNames() {
		if r.Session.CheckWritable(table) != nil {
			continue
		}
		switch roles.Of(table) {
		case role.Aliases, role.LocalAliases:
			p.Aliases = append(p.Aliases, table)
		case role.SenderAccess:
			p.Senders = append(p.Senders, table)
		}
	}
	if len(p.Aliases) < 2 {
		return
	}
	// The table that Postfix consults first is offered first.
	order := aliasTablesOf(r)
	slices.Reverse(order)
	slices.SortStableFunc(p.Aliases, func(a, b string) int { return cmp.Compare(slices.Index(order, b), slices.Index(order, a)) })
}

// outcomeTone returns the CSS class for the verdict of a trace. An accepted message is only "good" if it reaches all
// of its recipients.
func outcomeTone(result *route.Result) string {
	switch result.Result {
	case route.Unknown:
		return "warn"
	case route.Rejected:
		return "bad"
	case route.Deferred:
		return "warn"
	}

	if len(result.Destinations) == 0 {
		return "warn"
	}
	for _, dest := range result.Destinations {
		if dest.Status != route.StatusDelivered || dest.Cause != "" {
			return "warn"
		}
	}
	return "good"
}
