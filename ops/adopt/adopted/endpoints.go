package adopted

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/api"
	"postraft/ops/server/apiv1"
	"postraft/ops/server/gate"
	"postraft/ops/service"
	"postraft/ops/service/auth"
)

// A Tracker compares the relays with their migrations, as a Monitor does. Its methods are called concurrently.
type Tracker interface {
	// Record starts to track edits of imported files. failures has the reason for each file that it cannot track, by raft table.
	Record(ctx context.Context, files []api.AdoptedFile) (failures map[string]string, err error)

	// Merge finishes the merges of some files, and reports what has become of them.
	Merge(ctx context.Context, request api.MergeRequest) ([]api.FileMerge, error)

	// Warnings and Review describe the differences of all relays. The field Table is set for an edited file, and empty for a difference in
	// main.cf or master.cf.
	Warnings() []api.Warning
	Review() api.Review

	// IgnoredChangeWarnings warns about each of the changed raft tables that the Postfix of some relay does not read.
	IgnoredChangeWarnings(changed []string) []api.Warning
}

// A Reporter tells the callers of the API how the relays differ from their migrations.
type Reporter struct {
	Tracker Tracker // nil tracks no files
}

// Endpoints returns the endpoints with which a migration names the files that it has imported, and those that the agent is to watch. One
// more serves "postraft merge".
func (p Reporter) Endpoints() apiv1.Endpoints {
	policy := gate.Policy{Needs: auth.OperatorOnly}
	return apiv1.Endpoints{
		"POST /v1/adopted":        apiv1.JSON(policy, p.recordFiles),
		"POST /v1/adopted/merge":  apiv1.JSON(policy, p.mergeFiles),
		"POST /v1/adopted/access": apiv1.JSON(policy, checkAccess),
	}
}

// recordFiles makes the agent follow the edits of the files in the body.
func (p Reporter) recordFiles(r *gate.Request) (map[string]string, error) {
	files, err := decodeFiles(r)
	if err != nil {
		return nil, err
	}
	if p.Tracker == nil {
		return map[string]string{}, nil
	}
	return p.Tracker.Record(r.Context(), files)
}

func (p Reporter) mergeFiles(r *gate.Request) ([]api.FileMerge, error) {
	request, err := gate.DecodeJSON[api.MergeRequest](r)
	if err != nil {
		return nil, err
	}
	actions := []api.MergeAction{api.NoDecision, api.MergeForce, api.MergeDiscard, api.MergeRepair}
	if !slices.Contains(actions, request.Action) {
		return nil, api.Errorf(api.BadData, "unknown action %q", request.Action)
	}
	for table, supplied := range request.Supplied {
		if err := checkDigests(table, supplied.Digest); err != nil {
			return nil, err
		}
	}
	if p.Tracker == nil {
		return []api.FileMerge{}, nil
	}
	return p.Tracker.Merge(r.Context(), request)
}

// checkDigests returns an error unless each digest can be a part of a file name.
func checkDigests(table string, digests ...string) error {
	if strings.Contains(strings.Join(digests, ""), "/") {
		return api.Errorf(api.BadData, "the file of table %s has an invalid digest", table)
	}
	return nil
}

// checkAccess returns the reason for each of the files in the body that the agent cannot open, by raft table.
func checkAccess(r *gate.Request) (map[string]string, error) {
	files, err := decodeFiles(r)
	if err != nil {
		return nil, err
	}
	failures := map[string]string{}
	for _, file := range files {
		if err := adoptedfile.CheckReadable(file.Path); err != nil {
			failures[file.Table] = err.Error()
		}
	}
	return failures, nil
}

func decodeFiles(r *gate.Request) ([]api.AdoptedFile, error) {
	files, err := gate.DecodeJSON[[]api.AdoptedFile](r)
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		if err := dict.CheckTableName(file.Table); err != nil {
			return nil, err
		}
		if err := checkDigests(file.Table, file.Digest, file.TextDigest); err != nil {
			return nil, err
		}
		if !filepath.IsAbs(file.Path) {
			return nil, api.Errorf(api.BadData, "the file of table %s has no absolute path", file.Table)
		}
	}
	return files, nil
}

// Warnings returns the warnings about changed files of the tables that the caller may see. They explain why a trace may lack an entry
// that somebody has just added.
func (p Reporter) Warnings(session *service.Session) []api.Warning {
	if p.Tracker == nil {
		return nil
	}
	rights := session.Rights()
	var visible []api.Warning
	for _, warning := range p.Tracker.Warnings() {
		isVisible := rights.CanSeeTable(warning.Table)
		if warning.Table == "" {
			isVisible = !rights.IsRestricted()
		}
		if isVisible {
			visible = append(visible, warning)
		}
	}
	return visible
}

// IgnoredChangeWarnings warns about each of the changed tables that some relay ignores, for example because its main.cf was reverted.
func (p Reporter) IgnoredChangeWarnings(changed ...string) []api.Warning {
	if p.Tracker == nil {
		return nil
	}
	return p.Tracker.IgnoredChangeWarnings(changed)
}

// Audit returns the differences that concern the named tables, or all. It returns none to a caller who is restricted to some
// tables or domains, because that caller cannot repair them.
func (p Reporter) Audit(_ context.Context, session *service.Session, names []string) api.Review {
	if p.Tracker == nil || session.Rights().IsRestricted() {
		return api.Review{}
	}
	isOfOtherTable := func(problem api.Problem) bool { return len(names) > 0 && !slices.Contains(names, problem.Table) }
	found := p.Tracker.Review()
	found.Problems = slices.DeleteFunc(found.Problems, isOfOtherTable)
	found.Remarks = slices.DeleteFunc(found.Remarks, isOfOtherTable)
	return found
}
