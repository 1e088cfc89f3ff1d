package importer

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"postraft/fsm/packed"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/internal/feature/adopted"
	"postraft/proxy/postcmd"
)

// The original of a raft table is the file that it has replaced, such as /etc/postfix/virtual. Postfix no longer reads it after a
// migration, but people and tools keep editing it. This file keeps such edits from being lost:
//
//   - RecordFiles tells the agent which files were imported, so that it warns when one of them changes.
//   - FindOriginalEdits and Commit carry the edits over in a repeated migration.
//
// An edit is either a change of the entries in a table file (fileedits.go), or a new password or query in the file of an SQL or LDAP
// table, of which the agent has a .cf copy (cfcopyupdates.go).

// OriginalEdits has the edits of original files that the cluster lacks.
type OriginalEdits struct {
	Descriptions []string // what Commit will do, for the operator
	Warnings     []string // the edits that it cannot carry over

	postfix postcmd.Postfix
	agent   *client.Client
	runDir  string // of the agent

	cfCopyUpdates []cfCopyUpdate // for SQL and LDAP tables
	fileEdits     []fileEdit     // for table files
	lostTables    []lostTable    // for watched files; see losttables.go
}

// FindOriginalEdits returns the edits for the tables that a relay uses according to the wanted record. It changes nothing.
func FindOriginalEdits(ctx context.Context, p *plan.Plan, wanted *adopted.Record, agent *client.Client) (*OriginalEdits, error) {
	edits := &OriginalEdits{
		postfix: postcmd.Commands(p.Settings.Dir()),
		agent:   agent.WithTimeout(load.TransferTimeout),
		runDir:  p.Observed.Agent.RunDir,
	}
	edits.findFallbackUpdates(p)
	if p.Options.Keep {
		// With --keep, the raft tables must stay as they are. Both kinds of edits could change them: a new query does at the next sync.
		edits.warnOfKeptEdits(ctx, p)
		return edits, nil
	}
	edits.findSourceUpdates(p)
	if p.Observed.Agent.Err != nil {
		return edits, nil // Only the agent knows which table files were edited.
	}
	AskForCheck(ctx, agent)
	if err := edits.findFileEdits(ctx, p, wanted); err != nil {
		return nil, err
	}
	return edits, nil
}

// Commit carries the edits over, and calls report before each. One that fails does not hold up the others.
func (o *OriginalEdits) Commit(ctx context.Context, report func(step string)) error {
	cfCopyErr := o.updateCFCopies(ctx, report)
	fileErr := o.commitFileEdits(ctx, report)
	creationErr := o.createLostTables(ctx)
	return cmp.Or(cfCopyErr, fileErr, creationErr)
}

// AskForCheck makes the agent look for edited originals and for undone parts of the migration now. An error is ignored, because the
// agent does the same by itself within seconds.
func AskForCheck(ctx context.Context, agent *client.Client) {
	// The agent checks after each request to record files, even if the list is empty.
	agent.RecordAdoptedFiles(ctx, []api.AdoptedFile{})
}

// RecordFiles tells the agent which files the verified tables came from, so that it can warn when one of them changes. A generator
// such as a list manager keeps writing its file, which Postfix then no longer reads.
//
// The migration does not depend on the warning, so a failure only adds a note to the tables.
func RecordFiles(ctx context.Context, p *plan.Plan, agent *client.Client) {
	recordFiles(ctx, slices.DeleteFunc(p.Verified(), p.IsToBeWatched), agent)
}

// RecordWatchedFiles is RecordFiles for the files that the agent is to watch. It must be called after the agent has got access to them.
func RecordWatchedFiles(ctx context.Context, p *plan.Plan, agent *client.Client) {
	isUnwatched := func(t *plan.Table) bool { return !p.IsToBeWatched(t) }
	recordFiles(ctx, slices.DeleteFunc(p.Verified(), isUnwatched), agent)
}

func recordFiles(ctx context.Context, tables []*plan.Table, agent *client.Client) {
	var files []api.AdoptedFile
	byName := map[string]*plan.Table{}
	for _, t := range tables {
		if t.HasOriginalFile() {
			file := t.Original()
			file.Digest = packed.DigestOf(t.Source.All).String()
			files = append(files, file)
			byName[t.RaftTable] = t
		}
	}
	if len(files) == 0 {
		return
	}

	failures, err := agent.RecordAdoptedFiles(ctx, files)
	for name, t := range byName {
		why := failures[name]
		if api.HasKind(err, api.Usage) { // This is the reply to a request that the agent does not know.
			why = "it runs an earlier version"
		} else if err != nil {
			why = api.Classify(err).Text
		}
		if why != "" {
			t.Notes = append(t.Notes, fmt.Sprintf("the agent will not warn if the file changes later: %s", why))
		}
	}
}
