package importer

// A key is in conflict if both its file and its raft table have changed it, and differently. The table then keeps its value. To choose, the
// operator needs both values and the author of the table's, so each conflict gets a warning such as:
//
//	"sales@example.com" is "bob, dave" in /etc/postfix/virtual, but "alice, bob" in the raft table virtual,
//	changed by desk on mx1 at 2026-05-04 14:02 UTC (change 57)
//
// Every run repeats the warning, until a repair discards the value of the file.
//
// Invariant: a repair discards only the values of conflicts that its plan has shown. No warning has a value from a table of passwords.

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/route/conf"
	"postraft/ops/tables"
)

const (
	// maxDetailedConflicts limits the conflicts of one file whose values are shown without --verbose.
	maxDetailedConflicts = 10

	// maxTableChanges limits the changes that are listed for a rule whose own author is unknown.
	maxTableChanges = 3
)

// warnOfConflicts adds one warning that lists the conflicts of an edit, and one with the values of each.
func (o *OriginalEdits) warnOfConflicts(ctx context.Context, p *plan.Plan, e fileEdit, decision adoptedfile.Decision) {
	file := e.original
	advice := "if the text is right, use postraft put or delete"
	if e.otherWatchers != "" {
		advice = "if the text is right, copy its lines into the watched file"
	} else if e.isDeployed {
		advice = "if the text is right, copy its lines into the deployed directory"
	} else if dict.IsPattern(e.facts.TableType) && e.facts.TableType != dict.TypeCIDR {
		advice = "if the text is right, export the table, correct those rules, and import it"
	}
	if decision.StateAfterMerge.IsPartlyMerged {
		advice += "; if the raft table is right, correct the text, or repeat the command with --repair"
	}
	o.warnf("%s is in conflict with the raft table %s, which has a change of its own, so these keys are NOT carried over: %s; %s",
		file.Path, file.Table, o.listKeys(decision.Conflicts), advice)

	conflicts := decision.ConflictValues(e.facts)
	if !o.isVerbose && len(conflicts) > maxDetailedConflicts {
		conflicts = conflicts[:maxDetailedConflicts]
	}
	describeValue := quoteValue
	if o.mayHavePasswords(ctx, p, file.Table) {
		describeValue = hideValue
	}
	for _, conflict := range conflicts {
		o.warnf("%q is %s in %s, but %s in the raft table %s, %s", conflict.Key, describeValue(conflict.InText), file.Path,
			describeValue(conflict.InTable), file.Table, o.describeAuthor(ctx, e, conflict.Key))
	}
}

func quoteValue(value *string) string {
	if value == nil {
		return "absent"
	}
	return strconv.Quote(*value)
}

func hideValue(value *string) string {
	if value == nil {
		return "absent"
	}
	return "(hidden)"
}

// mayHavePasswords reports whether some relay looks up passwords in a raft table, or the use of the table is unknown.
func (o *OriginalEdits) mayHavePasswords(ctx context.Context, p *plan.Plan, raftTable string) bool {
	isUsedHere := false
	for _, t := range p.Tables {
		if t.AnsweredBy() != raftTable {
			continue
		}
		if t.HasPasswords() {
			return true
		}
		isUsedHere = true
	}
	purpose, err := o.agent.Purpose(ctx, raftTable)
	if err != nil {
		return true
	}
	isUseKnown := isUsedHere || len(purpose.UsedBy) > 0
	return !isUseKnown || slices.ContainsFunc(purpose.UsedBy, conf.IsSecret)
}

// describeAuthor says who has last changed a key of an edit's table. The history of a regexp or pcre table has no single rules, so for
// those it lists the last changes of the table.
func (o *OriginalEdits) describeAuthor(ctx context.Context, e fileEdit, key string) string {
	const unknown = "and this node's history does not say who has changed it"
	ofKey, err := o.agent.Changes(ctx, tables.Filter{Table: e.original.Table, Key: []byte(key)})
	if err != nil {
		return unknown
	}
	for _, change := range ofKey {
		isPermanent := !bytes.Equal(change.OldItem().Permanent.Value, change.NewItem().Permanent.Value)
		if isPermanent {
			return "changed " + describeChange(change)
		}
	}
	if !dict.IsPattern(e.facts.TableType) {
		return unknown
	}

	ofTable, err := o.agent.Changes(ctx, tables.Filter{Table: e.original.Table, Limit: maxTableChanges})
	if err != nil || len(ofTable) == 0 {
		return unknown
	}
	var changes []string
	for _, change := range ofTable {
		changes = append(changes, describeChange(change))
	}
	return "whose last changes were made " + strings.Join(changes, ", ")
}

// describeChange returns a phrase such as "by desk on mx1 at 2026-05-04 14:02 UTC (change 57)".
func describeChange(change fsm.TableRecord) string {
	var phrase string
	if change.Author() != "" {
		phrase += "by " + change.Author() + " "
	}
	if change.Node != "" {
		phrase += "on " + change.Node + " "
	}
	return fmt.Sprintf("%sat %s (change %d)", phrase, change.Time.Local().Format("2006-01-02 15:04 MST"), change.Index)
}

// DiscardsValues reports whether Commit ends some conflict.
func (o *OriginalEdits) DiscardsValues() bool {
	return slices.ContainsFunc(o.fileEdits, func(e fileEdit) bool { return e.facts.IsRepair && len(e.shownConflicts) > 0 })
}

// LimitDiscardsTo keeps each conflict open that an earlier plan, which the operator has confirmed, has not shown.
func (o *OriginalEdits) LimitDiscardsTo(confirmed *OriginalEdits) {
	shownByTable := map[string][]string{}
	for _, e := range confirmed.fileEdits {
		shownByTable[e.original.Table] = append(shownByTable[e.original.Table], e.shownConflicts...)
	}
	for i, e := range o.fileEdits {
		o.fileEdits[i].shownConflicts = shownByTable[e.original.Table]
	}
}

// unplannedConflicts returns the conflicts of an edit that have arisen since the plan.
func (e fileEdit) unplannedConflicts() []string {
	wasShown := map[string]bool{}
	for _, key := range e.shownConflicts {
		wasShown[key] = true
	}
	return slices.DeleteFunc(e.decide().Conflicts, func(key string) bool { return wasShown[key] })
}

// unplannedConflictWarnings returns the warning about the unplanned conflicts of an edit, if it has any.
func (o *OriginalEdits) unplannedConflictWarnings(e fileEdit) []string {
	keys := e.unplannedConflicts()
	if len(keys) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s has just come into conflict with the raft table %s, so these keys are NOT carried over: %s; "+
		"to see their values, repeat the command", e.original.Path, e.original.Table, o.listKeys(keys))}
}

// nextSaved returns the versions to save after the merge. With an unplanned conflict, a repair leaves all conflicts open, as other runs do.
func (e fileEdit) nextSaved() adoptedfile.MergeState {
	if len(e.unplannedConflicts()) > 0 {
		e.facts.IsRepair = false
	}
	return e.decide().StateAfterMerge
}
