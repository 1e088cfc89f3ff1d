package importer

// Postfix no longer reads an original after a migration, but people and tools keep editing it. RecordFiles, in record.go, tells the agent
// which files were imported, and from then on the agent merges their edits. This file lists what is left for a repeated migration:
//
//	cfcopyupdates.go   a new password or query in the file of an SQL or LDAP table reaches the agent's .cf copy
//	unmerged.go        the operator is warned of edits that the agent has not merged
//	repair.go          --repair merges the versions that the agent holds
//	republish.go       --watch lets a file overwrite its raft table, or creates that table again

import (
	"cmp"
	"context"
	"fmt"

	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/proxy/postcmd"
)

// OriginalEdits has the edits of original files that the cluster lacks.
type OriginalEdits struct {
	Descriptions []string // what Commit will do, for the operator
	Warnings     []string // the edits that it leaves as they are

	postfix postcmd.Postfix
	agent   *client.Client
	tables  *tableCache
	store   adoptedfile.Store
	runDir  string // of the agent

	maxKeys int // how many keys a list shows

	originals map[string]adoptedfile.Original // the files that the agent tracks, by raft table

	cfCopyUpdates []cfCopyUpdate
	heldVersions  []heldVersion
	overwrites    []overwrite
	lostTables    []lostTable
}

// Progress has the functions with which Commit reports what it does.
type Progress struct {
	OnStep   func(name string)       // is called before each step
	OnMerge  func(merge Merge)       // is called after a file has changed its table; may be nil
	OnReview func(review api.Review) // is called before that, with the warnings that a put would get; may be nil
}

// A Merge is the change that one file has made to its raft table.
type Merge struct {
	Path  string
	Table string
	Index uint64 // of the change in the Raft log; files that were merged together share it
	api.KeyChanges

	KeyLines []string // the KeyChanges as lines for the operator, such as: added: "ann", "bob"
}

// merge calls OnMerge, if there is one.
func (p Progress) merge(merge Merge) {
	if p.OnMerge != nil {
		p.OnMerge(merge)
	}
}

// review calls OnReview, if there is one.
func (p Progress) review(review api.Review) {
	if p.OnReview != nil {
		p.OnReview(review)
	}
}

// FindOriginalEdits returns the edits for the tables that a relay uses according to the wanted record. It changes no table.
func FindOriginalEdits(ctx context.Context, p *plan.Plan, wanted *migration.Record, agent *client.Client) (*OriginalEdits, error) {
	edits := newOriginalEdits(p, agent)
	edits.findFallbackUpdates(p)
	if !p.Options.Keep {
		// With --keep, the raft tables must stay as they are, and a new query would change one at its next sync.
		edits.findSourceUpdates(p)
	}
	if p.Observed.Agent.Err != nil {
		return edits, nil // Only the agent knows which table files were edited.
	}

	AskForCheck(ctx, agent)
	files := edits.askForUnmerged(ctx, p, wanted)
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	for _, file := range files {
		if err := edits.planUnmerged(p, file); err != nil {
			return nil, err
		}
	}
	return edits, nil
}

func newOriginalEdits(p *plan.Plan, agent *client.Client) *OriginalEdits {
	agent = agent.WithTimeout(load.TransferTimeout)
	return &OriginalEdits{
		postfix: postcmd.Commands(p.Settings.Dir()),
		agent:   agent,
		tables:  &tableCache{agent: agent},
		store:   adoptedfile.Store(p.Observed.Agent.DataDir),
		runDir:  p.Observed.Agent.RunDir,
		maxKeys: maxKeysFor(p.Options),
	}
}

// Commit carries the edits over. One that fails does not hold up the others.
func (o *OriginalEdits) Commit(ctx context.Context, progress Progress) error {
	cfCopyErr := o.updateCFCopies(ctx, progress.OnStep)
	mergeErr := o.mergeHeldVersions(ctx, progress)
	overwriteErr := o.commitOverwrites(ctx, progress)
	creationErr := o.createLostTables(ctx)
	return cmp.Or(cfCopyErr, mergeErr, overwriteErr, creationErr)
}

// AskForCheck makes the agent look for edited originals and for undone parts of the migration now. An error is ignored, because the
// agent does the same by itself within seconds.
func AskForCheck(ctx context.Context, agent *client.Client) {
	// The agent checks after each request to record files, even if the list is empty.
	agent.RecordAdoptedFiles(ctx, []api.AdoptedFile{})
}

func (o *OriginalEdits) warnf(format string, args ...any) {
	o.Warnings = append(o.Warnings, fmt.Sprintf(format, args...))
}
