package console

import (
	"context"
	"slices"
	"time"

	"postraft/ops/api"
	"postraft/ops/route"
)

// startPage traces a message. Until an address is entered, it is the overview, with the common tasks.
type startPage struct {
	Route       *outcome // nil if no address was entered
	UnknownUser bool     // the message is rejected, and creating an alias would fix that
	HasOptions  bool     // more than the recipient was entered

	End endOfAddress // the change that has ended the address, if the history has one

	Relays  []string // to choose from; empty if the cluster has only one with Postfix
	Aliases string   // the table for the caller's new aliases; may be empty
	Senders []string // the tables in which the caller can block a sender

	Overview *overview // nil if an address was entered
}

const (
	// recentChanges is the number of changes on the overview.
	recentChanges = 6

	// The overview counts problems only if that does not hold it up.
	maxCheckedEntries = 50_000
	countTimeout      = 3 * time.Second
)

// An overview has the figures of the cluster, as far as the caller may see them.
type overview struct {
	Relays relaysPage

	Tables    int
	Entries   int
	Temporary int

	Findings  api.Problems // the problems that only a check finds
	IsChecked bool         // Findings is known
	IsPartial bool         // the check has left something out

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
	if o.Entries <= maxCheckedEntries {
		o.countProblems(r)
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

// Problems returns the number that "postraft status" shows too.
func (o *overview) Problems() int {
	return len(o.Relays.Warnings) + len(o.Findings)
}

// Impact returns the worst impact of the problems, as "postraft status" does.
func (o *overview) Impact() api.Impact {
	return o.Relays.Impact.Worse(o.Findings.Impact())
}

// IsMailAtRisk reports whether mail to existing recipients is deferred, or mail may be rejected.
func (o *overview) IsMailAtRisk() bool {
	return o.Impact() == api.ImpactDeferred || o.Impact() == api.ImpactRejected
}

// countProblems leaves IsChecked false after an error, which the page of problems then reports.
func (o *overview) countProblems(r *request) {
	ctx, cancel := context.WithTimeout(r.Context(), countTimeout)
	defer cancel()
	found, err := r.reviewer().Check(ctx, nil)
	o.IsChecked = err == nil
	o.Findings = found.Problems.Beside(o.Relays.Health)
	o.IsPartial = len(found.Problems) > len(found.Problems.Faults()) || len(found.Remarks) > len(found.Remarks.Faults())
}

func (*startPage) template() string { return "start" }

func (p *startPage) title() string {
	if p.Overview != nil {
		return "Overview"
	}
	return "Trace a message"
}

func showStart(r *request) (response, error) {
	page := &startPage{
		Relays:  relaysToTrace(r),
		Aliases: aliasTableFor(r),
		Senders: writableTables(r, senderAccessPurpose),
	}
	mail := route.Mail{
		To:      r.field("address"),
		From:    r.field("from"),
		Client:  r.field("client"),
		Helo:    r.field("helo"),
		Login:   r.field("login"),
		Service: r.field("service"),
		Node:    r.field("node"),
	}
	page.HasOptions = mail != route.Mail{To: mail.To, Node: mail.Node}
	if mail.To == "" {
		var err error
		page.Overview, err = newOverview(r)
		return show(page), err
	}
	result, err := r.reviewer().Route(r.Context(), mail)
	if err != nil {
		return show(page), err
	}
	page.Route = newOutcome(result)
	page.End = findEndOfAddress(r, mail.To, result)
	page.UnknownUser = result.Result == route.Rejected && result.Cause == route.CauseUnknownRecipient

	return show(page), nil
}

// writableTables returns the tables with a role that the caller may change.
func writableTables(r *request, wanted purpose) []string {
	roles := r.desk().Roles(r.Context())
	return slices.DeleteFunc(r.Session.TableNames(), func(table string) bool {
		return r.Session.CheckWritable(table) != nil || purposeOf(r, roles, table) != wanted
	})
}

// aliasTableFor returns the table for the caller's new aliases, or "". That is the first one that Postfix consults.
func aliasTableFor(r *request) string {
	for _, table := range slices.Concat(r.desk().AliasTables(r.Context()), writableTables(r, aliasesPurpose), writableTables(r, localAliasesPurpose)) {
		if r.Session.CheckWritable(table) == nil {
			return table
		}
	}
	return ""
}

// relaysToTrace returns the sorted relays with Postfix, unless there is no choice.
func relaysToTrace(r *request) []string {
	var names []string
	for _, group := range configurationsOf(r).Groups {
		names = append(names, group.Nodes...)
	}
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	if len(names) < 2 {
		return nil
	}
	return names
}
