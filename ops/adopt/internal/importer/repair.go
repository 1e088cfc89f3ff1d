package importer

// The agent merges each edit of a migrated file into its raft table. If a safeguard objects, it holds that version of the file until an
// operator decides. "adopt --apply --repair" merges the held versions. It may run unattended, so it skips fewer safeguards than
// "postraft merge --force" does:
//
//	the version is held because it                    api.MergeRepair   api.MergeForce
//	removes or changes too many entries               merges it         merges it
//	makes a mail loop on another relay                merges it         merges it
//	has problems that the table's policy refuses      leaves it held    merges it
//	adds the table's first alias to a command         leaves it held    merges it
//	is for a table that a source or a watcher owns    leaves it held    merges it
//
// A repair uses api.MergeForce only for a table that the operator has named with --only.
//
// Invariant: a repair merges only versions that its plan has shown. Somebody may write a file again while adopt waits for confirmation, so
// the request names the digest of each version.

import (
	"cmp"
	"context"
	"fmt"

	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/mergeclient"
	"postraft/ops/api"
)

// A heldVersion is a version that the plan shows, and that Commit merges.
type heldVersion struct {
	path   string
	table  string
	digest string
	action api.MergeAction
}

// addHeldVersion plans the merge of a file's held version, and describes it for the operator.
func (o *OriginalEdits) addHeldVersion(p *plan.Plan, file api.FileMerge) {
	version := heldVersion{path: file.File, table: file.Table, digest: file.Held.Digest, action: api.MergeRepair}
	if p.IsNamedByOnly(file.Table) {
		version.action = api.MergeForce
	}
	o.heldVersions = append(o.heldVersions, version)

	summary := fmt.Sprintf("%s to the raft table %s: %s", file.File, file.Table, file.Held.Counts())
	o.Descriptions = append(o.Descriptions, summary, "    it is held, because "+file.Held.Cause)
	o.Descriptions = append(o.Descriptions, o.keyLines(file.Held.KeyChanges)...)
}

// LimitMergesTo lets Commit merge only the versions that the confirmed plan has shown. Call it on the second plan, which adopt makes
// after the confirmation, and which the operator does not see.
func (o *OriginalEdits) LimitMergesTo(confirmed *OriginalEdits) {
	o.heldVersions = confirmed.heldVersions
}

// mergeHeldVersions merges as many versions as possible, and returns the first failure.
func (o *OriginalEdits) mergeHeldVersions(ctx context.Context, progress Progress) error {
	// Forced versions go first, because the others are still checked for problems. For example, a forced file adds the mailbox ann@, and
	// another file adds an alias to ann@. In the opposite order, that alias would be refused for its unknown recipient.
	forceErr := o.mergeWithAction(ctx, api.MergeForce, progress)
	repairErr := o.mergeWithAction(ctx, api.MergeRepair, progress)
	return cmp.Or(forceErr, repairErr)
}

// mergeWithAction sends one request for all versions with an action, so that the agent can try files together that depend on each other.
func (o *OriginalEdits) mergeWithAction(ctx context.Context, action api.MergeAction, progress Progress) error {
	request := api.MergeRequest{Action: action, IfVersions: map[string]string{}}
	for _, version := range o.heldVersions {
		if version.action == action {
			progress.OnStep("merge the edit of " + version.path)
			request.Files = append(request.Files, version.table)
			request.IfVersions[version.table] = version.digest
		}
	}
	if len(request.Files) == 0 {
		return nil
	}
	files, err := mergeclient.Merge(ctx, o.agent, request)
	if err != nil {
		cause := api.Classify(err)
		return api.Errorf(cause.Kind, "the configuration is in order, but the merge of the held edits has failed: %s", cause.Text).
			Advise("to see what has become of them, run: %s", o.mergeCommand())
	}
	return o.reportOutcomes(request, files, progress)
}

// reportOutcomes reports what the agent has done with each file of a request. It returns an error for the first file that is still held,
// and reports any others as notices.
func (o *OriginalEdits) reportOutcomes(request api.MergeRequest, files []api.FileMerge, progress Progress) error {
	var firstErr error
	for _, file := range files {
		isMergedByRequest := file.Outcome == request.Action && file.Last != nil
		if isMergedByRequest {
			o.reportLastMerge(file, progress)
		}
		if file.Held == nil {
			continue
		}
		err := o.stillHeldError(file, request.IfVersions[file.Table])
		if firstErr == nil {
			firstErr = err
		} else {
			progress.review(api.Review{Notices: []string{err.Error()}})
		}
	}
	return firstErr
}

func (o *OriginalEdits) reportLastMerge(file api.FileMerge, progress Progress) {
	last := file.Last
	progress.review(api.Review{Problems: last.Problems, Notices: last.Warnings})
	if last.Index == 0 {
		return // The table already had the edit.
	}
	progress.merge(Merge{
		Path:       file.File,
		Table:      file.Table,
		Index:      last.Index,
		KeyChanges: last.KeyChanges,
		KeyLines:   o.keyLines(last.KeyChanges),
	})
}

// stillHeldError explains why a repair has not merged a file. shownDigest is that of the version in the plan.
func (o *OriginalEdits) stillHeldError(file api.FileMerge, shownDigest string) error {
	if file.Held.Digest != shownDigest {
		return api.Errorf(api.Retry, "the configuration is in order, but %s has changed since the plan was made, so it was not merged", file.File).
			Advise("repeat the command")
	}
	return api.Errorf(api.BadData, "the configuration is in order, but %s", o.describeHold(file)).Advise("%s", o.adviseOnHold(file))
}
