package checkcmd

// This file tells a person what a check without problems has covered. It counts the raft tables as "postraft status" does, and names the
// differences: the local tables that were checked too, and the raft tables that Postfix does not use.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"postraft/cmd/internal/cli/describe"
	"postraft/dict/base/plural"
	"postraft/fsm"
	"postraft/ops/api"
)

// printSummary prints the summary of a review that has a Coverage. names are the tables that the command line has selected, if any.
func (c *checkCommand) printSummary(ctx context.Context, review api.Review, names []string) error {
	summary := checkSummary{checked: *review.Checked}
	if !c.offline.isSet {
		var err error
		summary.raftTables, err = c.selectedTables(ctx, names)
		if err != nil {
			return err
		}
		summary.purposes, err = c.DetailsClient().Purposes(ctx)
		if err != nil {
			return err
		}
	}

	c.PrintItem("", summary.String())
	if len(review.Remarks) > len(review.Remarks.Faults()) {
		c.PrintItem("", "The unreadable files and tables above were not checked.")
	}
	return nil
}

// selectedTables describes the named raft tables, or all of them if there are no names.
func (c *checkCommand) selectedTables(ctx context.Context, names []string) ([]fsm.TableInfo, error) {
	tables, err := c.DetailsClient().Tables(ctx)
	if err != nil || len(names) == 0 {
		return tables, err
	}
	return slices.DeleteFunc(tables, func(table fsm.TableInfo) bool { return !slices.Contains(names, table.Name) }), nil
}

// A checkSummary is what a check has covered.
type checkSummary struct {
	checked    api.Coverage
	raftTables []fsm.TableInfo // empty after a check of files
	purposes   []api.TablePurpose
}

// String returns the summary in sentences.
func (s checkSummary) String() string {
	totals := describe.TotalsOf(s.raftTables)
	hasRaftTables := totals.Tables > 0
	if !hasRaftTables {
		totals = describe.Totals{Tables: s.checked.Tables, Entries: s.checked.Entries}
	}
	text := fmt.Sprintf("No problems in %s, for %s.", totals, plural.Count(s.checked.Domains, "hosted domain", "hosted domains"))

	if unused := s.unusedTables(); len(unused) > 0 {
		text += fmt.Sprintf(" Postfix does not use %s, so %s not checked.",
			strings.Join(unused, ", "), plural.Form(len(unused), "that table was", "those tables were"))
	}
	if hasRaftTables && s.checked.LocalTables > 0 {
		text += fmt.Sprintf(" The check has also covered %s of the relays.", plural.Count(s.checked.LocalTables, "local table", "local tables"))
	}
	if s.checked.NoOpenRelay {
		return text + " No service relays mail for untrusted clients."
	}
	return text + " This check could not rule out an open relay."
}

// unusedTables returns the names of the raft tables that have counted entries, but that no relay uses.
func (s checkSummary) unusedTables() []string {
	isUsed := map[string]bool{}
	for _, purpose := range s.purposes {
		isUsed[purpose.Table] = len(purpose.UsedBy) > 0
	}
	var names []string
	for _, table := range s.raftTables {
		if describe.IsCounted(table) && table.Entries > 0 && !isUsed[table.Name] {
			names = append(names, table.Name)
		}
	}
	return names
}
