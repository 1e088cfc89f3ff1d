package apiv0

import (
	"encoding/json"
	"net/http"

	"postraft/ops/api"
	"postraft/ops/internal/server/gate"
)

// A handler serves one endpoint. It either writes the reply or returns an error, never both. Errors while writing
// the reply mean that the client has disconnected, and are ignored.
type handler func(r *gate.Request) error

// withResult adapts a function whose result is sent as JSON.
func withResult[T any](fn func(r *gate.Request) (T, error)) handler {
	return func(r *gate.Request) error {
		result, err := fn(r)
		if err != nil {
			return err
		}
		r.Writer.Header().Set("Content-Type", "application/json")
		json.NewEncoder(r.Writer).Encode(result)
		return nil
	}
}

// withoutResult adapts a function that has no result. The reply is an empty JSON object.
func withoutResult(fn func(r *gate.Request) error) handler {
	return withResult(func(r *gate.Request) (struct{}, error) {
		return struct{}{}, fn(r)
	})
}

// An indexReply is the reply to a change.
type indexReply struct {
	Index uint64 `json:"index"` // see service.Session.ReplyIndex
}

func newIndexReply(r *gate.Request) indexReply {
	return indexReply{Index: r.Session.ReplyIndex()}
}

// An errorReply is the JSON form of an error.
type errorReply struct {
	Kind api.Kind `json:"kind"`
	Text string   `json:"error"`
	Next string   `json:"next,omitempty"`
}

func newErrorReply(err error) errorReply {
	classified := api.ForOperator(err)
	reply := errorReply{
		Kind: classified.Kind,
		Text: classified.Text,
		Next: classified.Next,
	}
	// This API has no kind Full. Retry has the same exit code.
	if reply.Kind == api.Full {
		reply.Kind = api.Retry
	}
	return reply
}

// writeError sends an error reply.
func writeError(r *gate.Request, err error) {
	reply := newErrorReply(err)
	status := gate.StatusOfKind(reply.Kind)
	if reply.Kind == api.UnknownOutcome {
		status = http.StatusServiceUnavailable
	}

	header := r.Writer.Header()
	header.Set("Content-Type", "application/json")
	header.Set("Connection", "close") // the body of the request may not have been read
	r.Writer.WriteHeader(status)
	json.NewEncoder(r.Writer).Encode(reply)
}

// A dualErrorWriter makes an error reply of the current API readable for clients of this one, by repeating its
// field "detail" as "error". It relies on a problem document being written in a single call.
type dualErrorWriter struct {
	http.ResponseWriter
}

// Unwrap lets an http.ResponseController reach the underlying ResponseWriter.
func (w *dualErrorWriter) Unwrap() http.ResponseWriter {
	return w.ResponseWriter
}

// Write implements http.ResponseWriter.
func (w *dualErrorWriter) Write(p []byte) (int, error) {
	if w.Header().Get("Content-Type") != "application/problem+json" {
		return w.ResponseWriter.Write(p)
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(p, &fields); err != nil {
		return w.ResponseWriter.Write(p)
	}
	fields["error"] = fields["detail"]
	if err := json.NewEncoder(w.ResponseWriter).Encode(fields); err != nil {
		return 0, err
	}
	return len(p), nil
}
