package apiv1

import (
	"bytes"
	"encoding/json"
	"slices"

	"postraft/ops/api"
	"postraft/ops/server/gate"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// The replies to changes, each with the problems that the change introduces.
type (
	RestoreReply struct {
		tables.ImportResult
		api.Review
	}
	UndoChangeReply struct {
		tables.Undone
		api.Review
	}
	UndoEntryReply struct {
		Event  tables.Event
		Review api.Review
	}
)

// MarshalJSON returns one object with the fields of both parts. Embedding cannot do that, because an Event has an encoding
// of its own.
func (r UndoEntryReply) MarshalJSON() ([]byte, error) {
	event, err := json.Marshal(r.Event)
	if err != nil {
		return nil, err
	}
	review, err := json.Marshal(r.Review)
	if err != nil {
		return nil, err
	}
	return slices.Concat(bytes.TrimSuffix(event, []byte("}")), []byte(","), bytes.TrimPrefix(review, []byte("{"))), nil
}

// writeChangeReply answers a change that has no result of its own.
func writeChangeReply(r *gate.Request, result service.Result) {
	writeJSON(r, api.ChangeReply{Changed: result.Changed, Review: result.Review})
}
