package importer

// A key is in conflict if both its file and its raft table have changed it, and differently. The table then keeps its value. To choose, the
// operator needs both values and the author of the table's, so each conflict gets a warning such as:
//
//	"sales@example.com" is "bob, dave" in /etc/postfix/virtual, but "alice, bob" in the raft table virtual,
//	changed by desk on mx1 at 2026-05-04 14:02 UTC (change 57)
//
// Every run repeats the warning, until the operator corrects one side, or discards the value of the file with --repair.
//
// Invariant: no warning shows a value from a table that may contain passwords.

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
	"postraft/ops/client"
	"postraft/ops/route/conf"
	"postraft/ops/tables"
)

const (
	// maxDetailedConflicts limits the conflicts of one file whose values are shown without --verbose.
	maxDetailedConflicts = 10

	// maxTableChanges limits the changes that are listed for a rule whose own author is unknown.
	maxTableChanges = 3
)

// unknownAuthor ends the warning about a conflict if the history has nothing on it.
const unknownAuthor = "and this node's history does not say who has changed it"

// warnOfConflicts adds one warning that says what becomes of the conflicts of an edit, and then one for each conflict, with both values.
// No other part of a plan names these keys.
func (o *OriginalEdits) warnOfConflicts(ctx context.Context, p *plan.Plan, e fileEdit, decision adoptedfile.Decision) {
	file := e.original
	o.warnf("%s is in conflict with the raft table %s, which has a change of its own, so the following edits are %s; %s",
		file.Path, file.Table, conflictOutcome(e), conflictAdvice(e, decision))

	conflicts := decision.ConflictValues(e.facts)
	if !o.isVerbose && len(conflicts) > maxDetailedConflicts {
		conflicts = conflicts[:maxDetailedConflicts]
	}
	describeValue := quoteValue
	if mayHavePasswords(ctx, o.agent, p, file.Table) {
		describeValue = hideValue
	}
	otherKeys := slices.Clone(decision.Conflicts)
	for _, conflict := range conflicts {
		otherKeys = slices.DeleteFunc(otherKeys, func(key string) bool { return key == conflict.Key })
		author := describeAuthor(ctx, o.agent, e, conflict.Key)
		o.warnf("%q is %s in %s, but %s in the raft table %s, %s",
			conflict.Key, describeValue(conflict.InText), file.Path, describeValue(conflict.InTable), file.Table, author)
	}
	if len(otherKeys) > 0 {
		o.warnf("the same applies to %s; --verbose shows their values", o.listKeys(otherKeys))
	}
}

// conflictOutcome says what a run does with the conflicts of an edit. A repair discards them, unless another relay watches the table and
// the file has further edits, because the repair then leaves the whole file alone.
func conflictOutcome(e fileEdit) string {
	isLeftAlone := e.otherWatchers != "" && !e.changes().IsEmpty()
	if e.facts.IsRepair && !isLeftAlone {
		return "discarded"
	}
	return "NOT carried over"
}

// conflictAdvice says how the operator can resolve the conflicts of an edit. That depends on where the raft table is maintained.
func conflictAdvice(e fileEdit, decision adoptedfile.Decision) string {
	var advice string
	switch {
	case e.otherWatchers != "":
		advice = "if the text is right, copy its lines into the watched file"
	case dict.IsPattern(e.facts.TableType) && e.facts.TableType != dict.TypeCIDR:
		advice = "if the text is right, export the table, correct those rules, and import it"
	default:
		advice = "if the text is right, use postraft put or delete"
	}

	// The warning returns at the next run only if the file remains partly merged.
	if decision.StateAfterMerge.IsPartlyMerged {
		advice += "; if the raft table is right, correct the text, or repeat the command with --repair"
	}
	return advice
}

// quoteValue formats one side of a conflict. A nil value means that this side lacks the key.
func quoteValue(value *string) string {
	if value == nil {
		return "absent"
	}
	return strconv.Quote(*value)
}

// hideValue is quoteValue for a password.
func hideValue(value *string) string {
	if value == nil {
		return "absent"
	}
	return "(hidden)"
}

// mayHavePasswords reports whether some relay looks up passwords in a raft table. It is also true if nobody knows what the table is for.
func mayHavePasswords(ctx context.Context, agent *client.Client, p *plan.Plan, raftTable string) bool {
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

	// The agent knows the parameters in which the other relays use the table.
	purpose, err := agent.Purpose(ctx, raftTable)
	if err != nil {
		return true
	}
	parameters := purpose.UsedBy
	if len(parameters) == 0 {
		return !isUsedHere
	}
	return slices.ContainsFunc(parameters, conf.IsSecret)
}

// describeAuthor says who has last changed the permanent value of a key in the raft table of an edit.
func describeAuthor(ctx context.Context, agent *client.Client, e fileEdit, key string) string {
	changes, err := agent.Changes(ctx, tables.Filter{Table: e.original.Table, Key: []byte(key)})
	if err != nil {
		return unknownAuthor
	}
	for _, change := range changes {
		isPermanent := !bytes.Equal(change.OldItem().Permanent.Value, change.NewItem().Permanent.Value)
		if isPermanent {
			return "changed " + describeChange(change)
		}
	}
	if dict.IsPattern(e.facts.TableType) {
		return describeLastAuthors(ctx, agent, e.original.Table) // The history of a regexp or pcre table has no single rules.
	}
	return unknownAuthor
}

// describeLastAuthors says who has made the last few changes to a raft table.
func describeLastAuthors(ctx context.Context, agent *client.Client, raftTable string) string {
	changes, err := agent.Changes(ctx, tables.Filter{Table: raftTable, Limit: maxTableChanges})
	if err != nil || len(changes) == 0 {
		return unknownAuthor
	}
	var phrases []string
	for _, change := range changes {
		phrases = append(phrases, describeChange(change))
	}
	return "whose last changes were made " + strings.Join(phrases, ", ")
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
