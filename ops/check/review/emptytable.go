package review

// This file warns of a change that creates an empty table where Postfix expects its recipients or domains. For example, with
//
//	relay_recipient_maps = proxy:raft:recipients
//
// each lookup fails while the table is missing, so Postfix defers all mail, and none is lost. Once "table create recipients" has run, each
// lookup finds nothing, so Postfix rejects all mail. If the parameter has further tables, only the addresses of this table are rejected.
// That deserves a warning only if the history shows that the table has had some.
//
// The other checks miss this danger, because they trace the entries that a change touches, and creating an empty table touches none. The
// warning is a "notice": a sentence in the reply that, unlike a problem, never refuses the change. A new site may start with an empty table
// on purpose.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"postraft/ops/postfix/catalog"
	"postraft/ops/service"
	"postraft/ops/tables"
	"postraft/ops/tables/changeset"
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
		if notice := c.emptyTableNotice(ctx, plan, table.Name); notice != "" {
			notices = append(notices, notice)
		}
	}
	return notices
}

// emptyTableNotice returns the notice for one new, empty table, or "" if nothing suggests that mail depends on its entries.
func (c *Change) emptyTableNotice(ctx context.Context, plan *tables.Plan, name string) string {
	advice := fmt.Sprintf("import its entries with: postraft table import %s FILE", name)
	recovery := c.recoveryAdvice(name)
	hasHadEntries := recovery != ""
	if hasHadEntries {
		advice += "; or " + recovery
	}

	if parameters := c.parametersLeftEmpty(ctx, plan, name); len(parameters) > 0 {
		return fmt.Sprintf("table %s is empty, so Postfix finds nothing in %s, and rejects the mail that it has deferred without the table; %s",
			name, strings.Join(parameters, " or "), advice)
	}
	uses := c.reviewer.config.Site.View(ctx).Uses(name)
	if hasHadEntries && len(uses) > 0 && catalog.ValidatesRecipients(uses...) {
		return fmt.Sprintf("table %s is empty, although it has had entries, so Postfix rejects or misroutes the mail that depends on those; %s",
			name, advice)
	}
	return ""
}

// recoveryAdvice says how to get back the entries that a missing table has had. It returns "" if the history knows of none.
func (c *Change) recoveryAdvice(name string) string {
	machine := c.viewer.Node.FSM()
	if version := service.LastVersionWithEntries(machine, name); version != 0 {
		return fmt.Sprintf("restore them with: postraft table restore %s --at-version %d", name, version)
	}

	// A renamed table takes its earlier versions with it.
	state := machine.State()
	newName := machine.History().RenamedTo(state, name)
	if renamed, exists := state.Table(newName); exists && renamed.Len() > 0 && c.viewer.CanSeeTable(newName) {
		return fmt.Sprintf("drop it, and give the renamed table its name back with: postraft table rename %s %s", newName, name)
	}
	return ""
}

// createsEmptyTable reports whether a change creates its table, and puts no entry into it.
func createsEmptyTable(table *tables.TableChange) bool {
	return table.Creates && !changeset.HasAny(table.PeekChanges())
}

// parametersLeftEmpty returns the sorted parameters of main.cf that would list no recipient or domain at all, once the plan has created
// the empty table newTable. For example, with
//
//	relay_recipient_maps = proxy:raft:recipients proxy:raft:partners
//
// and the new table "recipients", the result has relay_recipient_maps only if "partners" is empty or missing too.
// The configurations of all relays are checked.
func (c *Change) parametersLeftEmpty(ctx context.Context, plan *tables.Plan, newTable string) []string {
	plannedTables := newDraft(plan, nil) // With nil, no entries are traced.
	isEmptyAfterPlan := func(name string) bool {
		table := plannedTables.after(name)
		return table == nil || table.Len() == 0
	}
	var parameters []string
	for _, group := range c.reviewer.config.Site.View(ctx).Groups {
		// The Postfix instances of a group have equal settings, so the first stands for all.
		instance := group.Members[0]
		for _, use := range instance.UsesAmongEmptyTables(newTable, isEmptyAfterPlan) {
			if rejectsUnlisted(catalog.Of(use)) {
				parameters = append(parameters, use.Parameter)
			}
		}
	}
	slices.Sort(parameters)
	return slices.Compact(parameters)
}

// rejectsUnlisted reports whether Postfix rejects or bounces mail if no table of the parameter lists the address or the domain.
func rejectsUnlisted(parameter catalog.Entry) bool {
	return parameter.Miss == catalog.RejectsRecipient || parameter.Role == catalog.Domains || parameter.Role == catalog.LocalAliases
}
