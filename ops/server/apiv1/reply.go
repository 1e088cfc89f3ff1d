package apiv1

import (
	"bytes"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"time"

	"postraft/ops/api"
	"postraft/ops/server/gate"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// A handler serves one endpoint. It either writes the reply or returns an error, never both.
//
// Once a reply has started, a write can only fail because the client has disconnected. There is nobody left
// to tell, so handlers ignore such errors.
type handler func(r *gate.Request) error

// withResult adapts a function whose result is sent as JSON.
func withResult[T any](fn func(r *gate.Request) (T, error)) handler {
	return func(r *gate.Request) error {
		result, err := fn(r)
		if err != nil {
			return err
		}
		if r.IsRead() {
			return writeResource(r, result)
		}
		writeJSON(r, result)
		return nil
	}
}

// withoutResult adapts a function that has no result. The reply is the JSON value null.
func withoutResult(fn func(r *gate.Request) error) handler {
	return func(r *gate.Request) error {
		if err := fn(r); err != nil {
			return err
		}
		writeJSON(r, json.RawMessage("null"))
		return nil
	}
}

func writeJSON[T any](r *gate.Request, result T) {
	header := r.Writer.Header()
	header.Set("Content-Type", jsonMediaType)
	header.Set(api.IndexHeader, strconv.FormatUint(r.Session.ReplyIndex(), 10))
	header.Set(api.TimeHeader, r.Session.Now().UTC().Format(time.RFC3339Nano))
	json.NewEncoder(r.Writer).Encode(result)
}

// A Problem is an error reply as defined by RFC 9457.
type Problem struct {
	Title  string `json:"title"`
	Status int    `json:"status"`
	*api.Error
}

// writeProblem sends an error reply, with advice for an operator.
func writeProblem(r *gate.Request, err error) {
	classified := r.Session.ExplainQuorumLoss(api.ForOperator(err))
	header := r.Writer.Header()
	header.Set("Content-Type", "application/problem+json")
	if classified.Kind == api.NoToken {
		header.Set("WWW-Authenticate", bearerChallenge(r))
	}
	isForeignUser := classified.Kind == api.Denied && r.Session.Caller().IsAnonymous()
	if isForeignUser || !r.CanKeepAlive() {
		header.Set("Connection", "close")
	}

	status := gate.StatusOf(err)
	r.Writer.WriteHeader(status)
	json.NewEncoder(r.Writer).Encode(Problem{
		Title:  http.StatusText(status),
		Status: status,
		Error:  classified,
	})
}

// bearerChallenge returns the WWW-Authenticate header that RFC 6750 prescribes for a missing or invalid token.
func bearerChallenge(r *gate.Request) string {
	if r.Secret == "" {
		return `Bearer realm="postraft"`
	}
	return `Bearer realm="postraft", error="invalid_token"`
}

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
