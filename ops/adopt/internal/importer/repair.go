package importer

// "adopt --apply --repair" merges the versions that the agent holds, as "postraft merge --force" does. A repair may run unattended, so it
// overrides less: see api.MergeRepair. Only a table that --only names gets the full force.
//
// Invariant: a repair merges only versions that its plan has shown. Somebody may write a file again while the question is open, so the
// request names the digest of each version.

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

// LimitMergesTo lets Commit merge only the versions that the confirmed plan has shown. adopt plans again after the confirmation, and the
// operator does not see that second plan, which is o.
func (o *OriginalEdits) LimitMergesTo(confirmed *OriginalEdits) {
	o.heldVersions = confirmed.heldVersions
}

// mergeHeldVersions merges as many versions as possible, and returns the first failure.
func (o *OriginalEdits) mergeHeldVersions(ctx context.Context, progress Progress) error {
	// A forced version may have the recipients without which the policy on problems refuses another, so those go first.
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

	var firstErr error
	for _, file := range files {
		if file.Outcome == action && file.Last != nil {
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
		return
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
