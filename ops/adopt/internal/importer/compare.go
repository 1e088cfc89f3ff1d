// Package importer copies the content of a plan's tables into the cluster. Compare finds out what the cluster already has, Import
// creates and fills the raft tables, and Verify checks their answers. Postfix is not affected until package apply switches it.
//
// Package adopt defines the terms, such as mirror, front end, record and fallback copy.
package importer

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/verify"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/source/sourcesync"
	"postraft/ops/tables"
)

// This file compares each table of a plan with the raft table of its name, which another relay may have created already. If their entries
// differ, that is a conflict, and the history of the raft table may settle it:
//
//	file       bob -> old@example.com
//	history    bob was changed from old@example.com to new@example.com
//
// This file is only out of date, so the raft table can be used as it is. A value that the raft table never had would be lost, so the
// operator must then choose between --keep and --replace.

// Compare sets the State of each shared table, and the Conflict of those that differ. It changes nothing in the cluster.
func Compare(ctx context.Context, p *plan.Plan, agent *client.Client) error {
	if err := setStates(ctx, p, agent); err != nil {
		return err
	}
	if err := compareSources(ctx, p, agent); err != nil {
		return err
	}
	raftTables := &tableCache{agent: agent}
	for _, t := range p.Shared() {
		// A table whose SQL or LDAP query differs from the cluster's is reported for that, and its entries do not matter yet.
		if t.State != plan.Differs || p.HasUnsettledSource(t) {
			continue
		}
		onlyAdds, err := acceptAdditions(ctx, p, raftTables, t)
		if err != nil {
			return fmt.Errorf("compare %s with the raft table %s: %w", t.Name, t.RaftTable, err)
		}
		if onlyAdds {
			continue
		}
		conflict, err := findConflict(ctx, agent, t)
		if err != nil {
			return fmt.Errorf("compare %s with the raft table %s: %w", t.Name, t.RaftTable, err)
		}
		conflict.Kept = keepsRaftTable(conflict, p.Options)
		t.Conflict = conflict
		t.AddAdvice(p.ConflictAdvice(t))
		t.Notes = append(t.Notes, t.DescribeDifferences(plan.MaxNotedDifferences)...)
	}
	p.ExcludeDifferingAliasFiles()
	p.ExcludeDifferingPasswords()
	return nil
}

// keepsRaftTable reports whether a conflict is settled by using the raft table as it is.
func keepsRaftTable(conflict *plan.Conflict, options plan.Options) bool {
	if options.Replace {
		return false
	}
	// The history is read for at most verify.MaxDifferences keys. A table with more differences thus never counts as only out of date.
	isOnlyOutOfDate := conflict.Newer == conflict.Entries
	return options.Keep || isOnlyOutOfDate
}

func setStates(ctx context.Context, p *plan.Plan, agent *client.Client) error {
	list, err := agent.Tables(ctx)
	if err != nil {
		return err
	}
	typeByName := map[string]string{}
	for _, info := range list {
		typeByName[info.Name] = info.Type
	}
	for _, t := range p.Shared() {
		presentType, exists := typeByName[t.RaftTable]
		switch {
		case !exists:
			t.State = plan.Absent
		case presentType != raftTypeOf(t):
			t.State = plan.OtherType
			t.Notes = append(t.Notes, fmt.Sprintf("the raft table %s is of type %s", t.RaftTable, presentType))
		case t.SkipsEntries:
			t.State = plan.Equal
		case t.Source == nil:
			t.State = plan.Differs
		default:
			if err := compareEntries(ctx, agent, t); err != nil {
				return fmt.Errorf("compare %s with the raft table %s: %w", t.Name, t.RaftTable, err)
			}
		}
	}
	return nil
}

// raftTypeOf returns the type that the raft table must have. All tables with fixed keys become tables of the type hash.
func raftTypeOf(t *plan.Table) string {
	if dict.IsPattern(t.Name.Type) {
		return t.Name.Type
	}
	return dict.TypeHash
}

// compareEntries sets the Counts and the State of a table from a dry run of its import.
func compareEntries(ctx context.Context, agent *client.Client, t *plan.Table) error {
	opts := tables.ImportOptions{Type: raftTypeOf(t), DryRun: true, Force: true}
	counts, err := agent.Import(ctx, t.RaftTable, opts, t.Source.All)
	if err != nil {
		return err
	}
	t.Counts = counts
	t.State = plan.Equal
	if counts.Modified() == 0 {
		return nil
	}
	if dict.IsPattern(t.Name.Type) {
		t.OnlyComments, err = hasSameRules(ctx, agent, t)
		if err != nil {
			return err
		}
	}
	if !t.OnlyComments {
		t.State = plan.Differs
	}
	return nil
}

// hasSameRules reports whether a pattern table equals its raft table apart from comments and empty lines. A template often puts the name
// of the host or a date into those.
func hasSameRules(ctx context.Context, agent *client.Client, t *plan.Table) (bool, error) {
	var inTable []string
	err := agent.Entries(ctx, t.RaftTable, nil, func(_, line []byte) error {
		inTable = append(inTable, string(line))
		return nil
	})
	if err != nil {
		return false, err
	}
	return slices.Equal(rulesOf(t.Source.All), slices.DeleteFunc(inTable, isCommentOrEmpty)), nil
}

func isCommentOrEmpty(line string) bool {
	line = strings.TrimLeft(line, dict.Blanks)
	return line == "" || strings.HasPrefix(line, "#")
}

// findConflict counts the entries in which a table differs from its raft table, and lists the first of them. Of those, it also counts the
// ones whose value in the raft table is the newer one. An entry that a revert has copied from a temporary value counts as such, and is not
// listed: Postfix gets the same answer from the raft table, where the value also expires.
func findConflict(ctx context.Context, agent *client.Client, t *plan.Table) (*plan.Conflict, error) {
	temporary, err := temporaryValuesOf(ctx, agent, t)
	if err != nil {
		return nil, err
	}
	c := &plan.Conflict{Differences: []verify.Difference{}}
	err = agent.Diff(ctx, t.RaftTable, t.Source.All, func(d fsm.Change) error {
		c.Entries++
		if value, isTemporary := temporary[string(d.Key)]; isTemporary && isSameValue(t, value, string(d.New)) {
			c.Newer++
		} else if len(c.Differences) < verify.MaxDifferences {
			c.Differences = append(c.Differences, verify.Difference{
				Key:     string(d.Key),
				Postfix: load.Answer{Found: d.New != nil, Value: string(d.New)},
				Raft:    load.Answer{Found: d.Old != nil, Value: string(d.Old)},
			})
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for _, d := range c.Differences {
		history, err := agent.History(ctx, t.RaftTable, []byte(d.Key))
		if err != nil {
			return nil, err
		}
		if onceHadValue(history, d.Postfix.Value) {
			c.Newer++
		}
	}
	return c, nil
}

// temporaryValuesOf returns the temporary values that a raft table has for the entries which its file marks as temporary, by key.
func temporaryValuesOf(ctx context.Context, agent *client.Client, t *plan.Table) (map[string]string, error) {
	values := map[string]string{}
	for _, comment := range t.Source.Comments {
		if !load.IsTemporaryComment(comment.Note) {
			continue
		}
		const isExact, isConsistent = true, false
		entry, err := agent.Get(ctx, t.RaftTable, comment.Key, isExact, isConsistent)
		if err != nil {
			return nil, err
		}
		if !entry.Expires.IsZero() {
			values[string(comment.Key)] = entry.Value
		}
	}
	return values, nil
}

// isSameValue reports whether a value of a raft table is that of a file. postalias(1) normalizes values, so that "a,b" becomes "a, b".
func isSameValue(t *plan.Table, inTable, inFile string) bool {
	return inTable == inFile || t.Source.Aliases && load.IsStoredAs(inTable, inFile)
}

// onceHadValue reports whether a key had a value before one of the changes in its history. The empty value stands for a missing key.
func onceHadValue(history tables.History, value string) bool {
	return slices.ContainsFunc(history.Events, func(event tables.Event) bool {
		// An import of the whole table may have created the table. That the key was missing before it then says nothing.
		mayBeCreation := event.Whole && event.Old == nil
		return !mayBeCreation && string(event.Old) == value
	})
}

// compareSources notices the raft tables that are already synchronized with another query. Equal entries prove nothing for these: a query
// with the id of its relay may return other rows tomorrow.
func compareSources(ctx context.Context, p *plan.Plan, agent *client.Client) error {
	if !slices.ContainsFunc(p.Shared(), (*plan.Table).IsOnServer) {
		return nil
	}
	states, err := agent.SourceStates(ctx)
	if err != nil {
		return err
	}
	for _, t := range p.Shared() {
		i := slices.IndexFunc(states, func(state api.SourceState) bool { return state.Table == t.RaftTable })
		if i < 0 || !t.IsOnServer() {
			continue
		}
		differs, err := sourcesync.Table{Table: t.RaftTable, Source: t.Source.Server}.Differs(states[i])
		if err != nil {
			return fmt.Errorf("compare %s with the source of the raft table %s: %w", t.Name, t.RaftTable, err)
		}
		if differs {
			t.OtherSource = fmt.Sprintf("the raft table %s is synchronized from %s on %s, which selects its entries differently",
				t.RaftTable, states[i].Source, states[i].Reader)
			t.AddAdvice(t.OtherSource + "; " + t.OtherSourceAdvice())
		}
	}
	return nil
}
