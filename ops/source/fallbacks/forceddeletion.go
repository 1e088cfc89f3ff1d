package fallbacks

// Postfix's lookups in a table such as raft:aliases go to its original. "postraft delete --force" removes an entry only from the raft
// table, so the address keeps receiving mail. This file warns the operator, who would otherwise believe that the deletion has worked.

import (
	"context"
	"fmt"

	"postraft/ops/api"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// AdviseOnForcedDeletions returns the adviser that adds this warning to the result of a change. isOnServer reports whether some relay
// sends its lookups in a raft table to a server.
func AdviseOnForcedDeletions(isOnServer func(raftTable string) bool) service.NewAdviser {
	return func(session *service.Session, options service.WriteOptions) service.Adviser {
		// A sync sets OverrideSource too, but it runs as a background job.
		isForced := options.OverrideSource && !session.Rights().IsJob()
		return &deletionAdviser{isForced: isForced, isOnServer: isOnServer}
	}
}

// A deletionAdviser implements service.Adviser for one change.
type deletionAdviser struct {
	isForced   bool
	isOnServer func(raftTable string) bool
	warnings   []api.Warning
}

// Inspect finds the warnings for a plan. After a conflict, the change is planned again, and only its last plan counts.
func (a *deletionAdviser) Inspect(_ context.Context, plan *tables.Plan) error {
	a.warnings = nil
	for _, table := range plan.Tables {
		if !a.isForced || !a.isOnServer(table.Name) || !deletesPermanentValue(table) {
			continue
		}
		a.warnings = append(a.warnings, api.Warning{
			Kind:  api.WarnSourceOwned,
			Table: table.Name,
			Text: fmt.Sprintf("a deletion from table %s has no effect while its database server answers, "+
				"and the next sync reverts it", table.Name),
			Advice: "delete the entry in the database instead",
		})
	}
	return nil
}

// Report adds the warnings to the result.
func (a *deletionAdviser) Report(_ context.Context, result *service.Result) {
	result.Warnings = append(result.Warnings, a.warnings...)
}

// deletesPermanentValue ignores temporary values. They override the server, so deleting one does have an effect. So does dropping
// the table, which is a structural change.
func deletesPermanentValue(table *tables.TableChange) bool {
	if table.Structural || table.KeepsPermanentValues() {
		return false
	}
	for change := range table.PeekChanges() {
		if change.Old != nil && change.New == nil {
			return true
		}
	}
	return false
}
