package apiv1

import (
	"postraft/ops/api"
	"postraft/ops/internal/server/gate"
	"postraft/ops/tables"
)

// The replies to changes, each with the problems that the change introduces.
type (
	replaceReply struct {
		tables.Replaced
		api.Review
	}
	undoChangeReply struct {
		tables.Undone
		api.Review
	}
	undoEntryReply struct {
		tables.Event
		api.Review
	}
)

// checkSite returns the problems of the tables in the query, or of the whole site.
func checkSite(r *gate.Request) (api.Review, error) {
	return r.Session.Check(r.Context(), r.URL.Query()["table"])
}

// writeReview answers a change that has no result of its own. As in earlier releases, the reply is null unless there is
// something to report.
func writeReview(r *gate.Request, review api.Review) {
	var reply *api.Review
	if !review.IsEmpty() {
		reply = &review
	}
	writeJSON(r, reply)
}
