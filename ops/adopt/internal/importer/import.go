package importer

import (
	"context"
	"fmt"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/verify"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/postfix/cachesettings"
	"postraft/ops/tables"
	"postraft/proxy/postcmd"
)

// An import replaces the whole content of a raft table, which other relays may be using. So it starts only when all conflicts of the
// plan are settled.

// Import creates the raft tables. Call Compare first. Import changes nothing if CheckConflicts fails.
func Import(ctx context.Context, p *plan.Plan, agent *client.Client) error {
	if err := p.CheckConflicts(); err != nil {
		return err
	}
	for _, t := range p.Shared() {
		var err error
		switch {
		case t.IsKept():
			continue
		case t.OnlyComments && !p.Options.Replace && t.WatchedFor == "":
			t.Counts = tables.ImportResult{} // The raft table keeps its comments.
		case t.SkipsEntries && t.State == plan.Absent:
			err = createCache(ctx, agent, t.RaftTable)
		case !t.SkipsEntries:
			t.Counts, err = agent.Import(ctx, t.RaftTable, importOptions(p, t), t.Source.All)
		}
		if err != nil {
			failure := *api.ForOperator(err)
			failure.Text = fmt.Sprintf("import %s into the raft table %s: %s", t.Name, t.RaftTable, failure.Text)
			failure.Summary.Cause = "" // It would not say which table has failed.
			return &failure
		}
		t.IsCreated = t.State == plan.Absent
		t.State = plan.Equal
	}
	return nil
}

// createCache creates an empty table with limits that suit the memory of the cluster. If another relay has created it since the plan
// was made, that table stays as it is.
func createCache(ctx context.Context, agent *client.Client, name string) error {
	status, err := agent.Status(ctx)
	if err != nil {
		return err
	}
	return agent.ChangeTable(ctx, &fsm.Create{
		Table:    name,
		Type:     dict.TypeHash,
		Settings: cachesettings.New(status.TablesMemoryBytes, status.MaxTableBytes),
	})
}

func importOptions(p *plan.Plan, t *plan.Table) tables.ImportOptions {
	opts := tables.ImportOptions{Type: t.Source.Type, Force: true}

	// With neither UTF8 nor NoUTF8, an existing table keeps its way of folding keys, on which other relays may rely.
	if t.State == plan.Absent || p.Options.Replace {
		opts.UTF8 = !t.Source.NoUTF8
		opts.NoUTF8 = t.Source.NoUTF8
	}

	// The comments of the file become the notes of the entries. An equal table is left alone, because its notes may be newer.
	if t.State != plan.Equal && !p.Options.NoNotes {
		opts.Annotations = t.Source.Comments
	}
	return opts
}

// Verify sets the Check of each shared table whose raft table has its entries by now, by looking up the same keys in both.
//
// A kept raft table is known to differ, and so is one with temporary values, such as bans, which no original table has. For those,
// the Postfix table is compared with its own entries, as postraft has read them.
func Verify(ctx context.Context, p *plan.Plan, postfix postcmd.Postfix, agent *client.Client) error {
	all := plan.SourcesOf(p.Shared())
	for _, t := range p.Shared() {
		isReady := t.State == plan.Equal || t.IsKept()
		if t.SkipsEntries || t.IsCompared || !isReady {
			continue
		}

		// Compare fails if either side does. Only a failure of the agent ends the whole verification, so it is noted separately.
		var agentErr error
		askRaft := func(keys []string) ([]load.Answer, error) {
			if t.IsKept() {
				return t.Source.Lookup(keys, p.Settings.UTF8())
			}
			answers, err := load.Raft(ctx, agent, t.RaftTable, keys, p.Settings.UTF8())
			if err != nil {
				agentErr = err
				return nil, err
			}
			// This comes after the lookups, so that it also notices a ban that has arrived during them.
			info, err := agent.Table(ctx, t.RaftTable)
			if err != nil {
				agentErr = err
				return nil, err
			}
			if info.Temporary > 0 {
				return t.Source.Lookup(keys, p.Settings.UTF8())
			}
			return answers, nil
		}
		check, err := verify.Compare(t.Source, all, verify.AskOriginal(ctx, t.Source, postfix, t.Name.String()), askRaft)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case agentErr != nil:
			return agentErr
		case err != nil:
			t.Check = verify.FailedCheck(err) // A table that Postfix cannot read must not hold up the others.
		default:
			t.Check = check
		}
	}
	return nil
}
