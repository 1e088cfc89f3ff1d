package importer

import (
	"cmp"
	"context"

	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/proxy/postcmd"
)

// Postfix no longer reads an original after a migration, but people and tools keep editing it. This file keeps such edits from being lost:
//
//   - RecordFiles, in record.go, tells the agent which files were imported, so that it merges their edits.
//   - FindOriginalEdits and Commit carry over, in a repeated migration, the edits that the agent has not merged.
//
// An edit is either a change of the entries in a table file (fileedits.go), or a new password or query in the file of an SQL or LDAP
// table, of which the agent has a .cf copy (cfcopyupdates.go).

// OriginalEdits has the edits of original files that the cluster lacks.
type OriginalEdits struct {
	Descriptions []string // what Commit will do, for the operator
	Warnings     []string // the edits that it cannot carry over

	postfix postcmd.Postfix
	agent   *client.Client
	store   adoptedfile.Store
	runDir  string // of the agent

	isVerbose bool // the lists of keys are complete

	cfCopyUpdates []cfCopyUpdate // for SQL and LDAP tables
	fileEdits     []fileEdit     // for table files
	lostTables    []lostTable    // for watched files; see losttables.go

	pendingRecords []fileRecord // for the files that need no merge
}

// Progress has the functions with which Commit reports what it does.
type Progress struct {
	OnStep   func(name string)       // is called before each step
	OnMerge  func(merge Merge)       // is called after an edit has changed its table; may be nil
	OnReview func(review api.Review) // is called before that, with the warnings that a put would get; may be nil
}

// merge calls OnMerge, if there is one.
func (p Progress) merge(merge Merge) {
	if p.OnMerge != nil {
		p.OnMerge(merge)
	}
}

// warn passes warnings to OnReview, if there is one.
func (p Progress) warn(warnings []string) {
	if len(warnings) > 0 {
		p.review(api.Review{Notices: warnings})
	}
}

// review calls OnReview, if there is one.
func (p Progress) review(review api.Review) {
	if p.OnReview != nil {
		p.OnReview(review)
	}
}

// FindOriginalEdits returns the edits for the tables that a relay uses according to the wanted record. It changes nothing.
func FindOriginalEdits(ctx context.Context, p *plan.Plan, wanted *migration.Record, agent *client.Client) (*OriginalEdits, error) {
	edits := &OriginalEdits{
		postfix: postcmd.Commands(p.Settings.Dir()),
		agent:   agent.WithTimeout(load.TransferTimeout),
		store:   adoptedfile.Store(p.Observed.Agent.DataDir),
		runDir:  p.Observed.Agent.RunDir,

		isVerbose: p.Options.Verbose,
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

// Commit carries the edits over. One that fails does not hold up the others.
func (o *OriginalEdits) Commit(ctx context.Context, progress Progress) error {
	cfCopyErr := o.updateCFCopies(ctx, progress.OnStep)
	for _, record := range o.pendingRecords {
		o.saveAndSend(ctx, record) // After an error, "postraft status" merely keeps its warning until the next run.
	}
	fileErr := o.commitFileEdits(ctx, progress)
	creationErr := o.createLostTables(ctx)
	return cmp.Or(cfCopyErr, fileErr, creationErr)
}

// AskForCheck makes the agent look for edited originals and for undone parts of the migration now. An error is ignored, because the
// agent does the same by itself within seconds.
func AskForCheck(ctx context.Context, agent *client.Client) {
	// The agent checks after each request to record files, even if the list is empty.
	agent.RecordAdoptedFiles(ctx, []api.AdoptedFile{})
}
