// Package importer copies the content of a plan's tables into the cluster. Compare finds out what the cluster already has, Import
// creates and fills the raft tables, and Verify checks their answers. Postfix is not affected until package apply switches it.
package importer

import (
	"context"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/verify"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/sourcesync"
	"postraft/ops/tables"
)

// Compare sets the State of each shared table, and the Conflict of those that differ.
func Compare(ctx context.Context, p *plan.Plan, agent *client.Client) error {
	if err := setStates(ctx, p, agent); err != nil {
		return err
	}
	if err := compareSources(ctx, p, agent); err != nil {
		return err
	}
	for _, t := range p.Shared() {
		if t.State != plan.Differs || p.HasUnsettledSource(t) {
			continue
		}
		c, err := findConflict(ctx, agent, t)
		if err != nil {
			return fmt.Errorf("compare %s with the raft table %s: %w", t.Name, t.RaftTable, err)
		}
		// A table that is only out of date loses nothing. Any other may have entries that the cluster has never seen.
		c.Kept = !p.Options.Replace && (p.Options.Keep || c.Newer == c.Entries)
		t.Conflict = c
		t.AddNote(p.ConflictAdvice(t))
		t.Notes = append(t.Notes, t.DescribeDifferences(20)...)
	}
	p.KeepDifferingAliases()
	return nil
}

// setStates sets the State of each shared table.
func setStates(ctx context.Context, p *plan.Plan, agent *client.Client) error {
	list, err := agent.Tables(ctx)
	if err != nil {
		return err
	}
	for _, t := range p.Shared() {
		i := slices.IndexFunc(list, func(info fsm.TableInfo) bool { return info.Name == t.RaftTable })
		wantedType := dict.TypeHash
		if dict.IsPattern(t.Name.Type) {
			wantedType = t.Name.Type
		}
		switch {
		case i < 0:
			t.State = plan.Absent
			continue
		case list[i].Type != wantedType:
			t.State = plan.OtherType
			t.Notes = append(t.Notes, fmt.Sprintf("the raft table %s is of type %s", t.RaftTable, list[i].Type))
			continue
		case t.SkipsEntries:
			t.State = plan.Equal
			continue
		case t.Source == nil:
			t.State = plan.Differs
			continue
		}
		opts := tables.ImportOptions{Type: wantedType, DryRun: true, Force: true}
		t.Counts, err = agent.Import(ctx, t.RaftTable, opts, t.Source.All)
		if err != nil {
			return fmt.Errorf("compare %s with the raft table %s: %w", t.Name, t.RaftTable, err)
		}
		t.State = plan.Equal
		if t.Counts.Added+t.Counts.Changed+t.Counts.Removed > 0 {
			t.State = plan.Differs
		}
	}
	return nil
}

// findConflict lists the entries in which a table differs from its raft table, and counts those that the history shows to be newer.
func findConflict(ctx context.Context, agent *client.Client, t *plan.Table) (*plan.Conflict, error) {
	c := &plan.Conflict{}
	err := agent.Diff(ctx, t.RaftTable, t.Source.All, func(d fsm.Change) error {
		c.Entries++
		if c.Entries <= verify.MaxDifferences {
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

// onceHadValue reports whether the history of a key shows a change away from a value. The empty value stands for a missing key. That
// does not count before an import of the whole table, which may have created it.
func onceHadValue(history tables.History, value string) bool {
	return slices.ContainsFunc(history.Events, func(event tables.Event) bool {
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
			t.Notes = append(t.Notes, t.OtherSource+"; "+t.OtherSourceAdvice())
		}
	}
	return nil
}
