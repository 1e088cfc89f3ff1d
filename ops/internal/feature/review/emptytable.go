package review

// This file warns of a change that creates an empty table where Postfix expects its recipients or domains. For example, with
//
//	relay_recipient_maps = proxy:raft:recipients
//
// each lookup fails while the table is missing, so Postfix defers all mail, and none is lost. Once "table create recipients" has run, each
// lookup finds nothing, so Postfix rejects all mail.
//
// The other checks cannot find that, because they trace the entries that a change touches, and this change has none. The warning is a notice
// and not a problem, so it never refuses the change: a new site may start with an empty table on purpose.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/tables"
)

// emptyTableNotices returns a notice for each empty table that a plan creates, if Postfix rejects mail because of it.
func (c *Change) emptyTableNotices(ctx context.Context, plan *tables.Plan) []string {
	if c.viewer.IsJob() {
		return nil // Nobody reads the reply to a background job.
	}
	var notices []string
	for _, table := range plan.Tables {
		if !createsEmptyTable(table) {
			continue
		}
		parameters := c.parametersLeftEmpty(ctx, plan, table.Name)
		if len(parameters) == 0 {
			continue
		}
		notices = append(notices, fmt.Sprintf(
			"table %s is empty, and no other table in %s has entries, so Postfix rejects the mail that it has deferred without the table; %s",
			table.Name, strings.Join(parameters, " or "), c.adviceToFill(table.Name)))
	}
	return notices
}

func createsEmptyTable(table *tables.TableChange) bool {
	if !table.Creates {
		return false
	}
	for range table.PeekChanges() {
		return false
	}
	return true
}

// parametersLeftEmpty returns the parameters in which some relay expects recipients or domains, and finds none after a plan, because it
// has only the named table and other empty ones there. The result is sorted.
func (c *Change) parametersLeftEmpty(ctx context.Context, plan *tables.Plan, name string) []string {
	future := newDraft(plan, nil)
	isEmpty := func(name string) bool {
		table := future.after(name)
		return table == nil || table.Len() == 0
	}
	var parameters []string
	for _, group := range c.reviewer.config.Site.View(ctx).Groups {
		for _, use := range group.Members[0].UsesAmongEmptyTables(name, isEmpty) {
			if rejectsUnlisted(catalog.Of(use)) {
				parameters = append(parameters, use.Parameter)
			}
		}
	}
	slices.Sort(parameters)
	return slices.Compact(parameters)
}

// rejectsUnlisted reports whether Postfix rejects or returns the mail for an address or a domain that the tables of a parameter lack.
func rejectsUnlisted(parameter catalog.Entry) bool {
	return parameter.Miss == catalog.RejectsRecipient || parameter.Role == catalog.Domains || parameter.Role == catalog.LocalAliases
}

// adviceToFill says how to give a missing table its entries. It suggests a restore if the history has the table from before a drop.
func (c *Change) adviceToFill(name string) string {
	advice := fmt.Sprintf("import its entries with: postraft table import %s FILE", name)
	machine := c.viewer.Node.FSM()
	versions, _ := machine.History().Versions(machine.State(), name)
	for _, version := range slices.Backward(versions) {
		if dropped := version.Before; dropped != nil && dropped.Len() > 0 {
			return fmt.Sprintf("%s; or restore them with: postraft table restore %s --at-version %d", advice, name, dropped.Version)
		}
	}
	return advice
}
