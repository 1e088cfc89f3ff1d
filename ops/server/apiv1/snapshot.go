package apiv1

import (
	"postraft/ops/api"
	"postraft/ops/server/gate"
)

func saveSnapshot(r *gate.Request) error {
	return r.Session.SaveSnapshot(r.Context(), r.Writer)
}

// restoreSnapshot restores tables from the snapshot in the body. It returns their names, or an
// api.RestoreReport if the query asks for one.
func restoreSnapshot(r *gate.Request) error {
	report, err := submitSnapshot(r, r.Flag("dry_run"))
	if err != nil {
		return err
	}
	if r.Flag("report") {
		writeJSON(r, report)
	} else {
		writeJSON(r, report.Tables)
	}
	return nil
}

// diffSnapshot reports what restoreSnapshot would change. It has a path of its own, so that a lost parameter cannot turn a preview into a
// restore.
func diffSnapshot(r *gate.Request) (api.RestoreReport, error) {
	return submitSnapshot(r, true)
}

func submitSnapshot(r *gate.Request, dryRun bool) (api.RestoreReport, error) {
	opts := writeOptions(r)
	opts.DryRun = dryRun
	opts.ReviewCompletely = r.Flag("report") // Only a report has the problems.
	result, err := r.Session.RestoreSnapshot(r.Context(), r.Body, r.URL.Query()["table"], opts)
	if err != nil {
		return api.RestoreReport{}, err
	}
	if result.Refusal != nil && !yieldsToForce(result.Refusal) {
		return api.RestoreReport{}, result.Refusal
	}
	r.SetWarnings(result.Warnings)
	return api.RestoreReport{
		Index:   result.Index,
		DryRun:  dryRun,
		Tables:  result.Tables,
		Changes: result.Restored,
		Tokens:  result.Tokens,
		Review:  result.Review,
	}, nil
}

// yieldsToForce reports whether a forced restore would overcome a refusal. A dry run reports such a refusal, and fails for others.
func yieldsToForce(refusal error) bool {
	reason := api.Classify(refusal).Reason
	return reason == api.ReasonProblems || reason == api.ReasonSourceOwned
}
