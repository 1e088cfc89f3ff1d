package gate

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/service"
	"postraft/ops/service/auth"
)

// defaultTimeout applies to a request without a valid api.TimeoutHeader.
const defaultTimeout = time.Minute

// A Request is an HTTP request on its way through the gate to a handler.
type Request struct {
	*http.Request

	// Writer receives the reply. Serve may wrap it, so handlers must not keep the original.
	Writer http.ResponseWriter

	// NewRequest takes these from the request. A front end whose protocol differs can overwrite them
	// before it calls Serve.
	Secret  string        // of the caller's token; empty if there is none
	Table   string        // empty if the request is not about one table
	Key     []byte        // not folded; nil if the request is not about one key
	Timeout time.Duration // see api.TimeoutHeader

	// SessionCredential authenticates a request without a Secret. Only the console sets it.
	SessionCredential string

	// Serve sets these. Until then, the session is anonymous.
	Session *service.Session
	Payload []byte // the body, unless the policy has Stream

	gate      *Gate
	transfer  *transfer  // nil unless a token has been verified
	timeLimit *timeLimit // nil unless the request has a timeout

	unlimitedBody io.Reader // the body without the memory budget; nil until the request is admitted
}

// NewRequest prepares a request for Serve. The route may have the wildcards {table} and {key...}, and the
// key may also be in the query.
func (g *Gate) NewRequest(w http.ResponseWriter, r *http.Request) *Request {
	req := &Request{
		Request: r,
		Writer:  w,
		Secret:  bearerToken(r),
		Table:   r.PathValue("table"),
		Timeout: defaultTimeout,
		Session: g.config.Service.Session(auth.Caller{}),
		gate:    g,
	}
	if strings.Contains(r.Pattern, "{key...}") || r.URL.Query().Has("key") {
		req.Key = []byte(r.PathValue("key") + req.Query("key"))
	}
	if timeout, err := time.ParseDuration(r.Header.Get(api.TimeoutHeader)); err == nil {
		req.Timeout = timeout
	}
	return req
}

// localUser returns a client on the admin socket. ok is false for a remote client.
func (r *Request) localUser() (user LocalUser, ok bool) {
	user, ok = r.Context().Value(localUserKey{}).(LocalUser)
	return user, ok
}

// IsRead reports whether the request only retrieves a representation.
func (r *Request) IsRead() bool {
	return r.Method == http.MethodGet || r.Method == http.MethodHead
}

// Query returns the first value of a query parameter, or "".
func (r *Request) Query(name string) string {
	return r.URL.Query().Get(name)
}

// Flag reports whether a boolean query parameter is set. It counts as set if it is present with any value
// that does not mean false, including none.
func (r *Request) Flag(name string) bool {
	if !r.URL.Query().Has(name) {
		return false
	}
	value, err := strconv.ParseBool(r.Query(name))
	return value || err != nil
}

// FoldedKey returns Key as the table stores it. The query parameter "exact" turns the folding off.
func (r *Request) FoldedKey() []byte {
	if r.Key == nil || r.Flag("exact") {
		return r.Key
	}
	return r.Session.FoldKey(r.Table, r.Key)
}

// freshness returns what the query parameters "local" and "consistent" ask for.
func (r *Request) freshness() service.Freshness {
	switch {
	case r.Flag("local"):
		return service.AcceptLocal
	case r.Flag("consistent"):
		return service.RequireCurrent
	default:
		return service.PreferCurrent
	}
}

// SetWarnings adds warnings to those in the header of the reply. It has no effect once the reply has started.
func (r *Request) SetWarnings(warnings []api.Warning) {
	if len(warnings) == 0 {
		return
	}
	text := api.JoinWarnings(warnings)
	if earlier := r.Writer.Header().Get(api.WarningHeader); earlier != "" {
		text = earlier + api.WarningSeparator + text
	}
	r.Writer.Header().Set(api.WarningHeader, text)
}

// TextMediaType returns the Content-Type for the source text of a table.
func TextMediaType(table fsm.TableInfo) string {
	if table.Settings.NoUTF8 {
		return "text/plain"
	}
	return "text/plain; charset=utf-8"
}

// Flush sends the buffered part of a streamed reply.
func (r *Request) Flush() error {
	return http.NewResponseController(r.Writer).Flush()
}

// WriteLine sends one line of JSON at once.
func WriteLine[T any](r *Request, line T) error {
	if err := json.NewEncoder(r.Writer).Encode(line); err != nil {
		return err
	}
	return r.Flush()
}

// StreamContext returns the context for a long-running reply. It also ends when the server shuts down. The
// caller must call release when it is done.
//
// StreamContext also asks reverse proxies to pass the reply on as it is written, so it must be called before the
// reply starts. nginx would otherwise hold it back until a buffer is full.
func (r *Request) StreamContext() (ctx context.Context, release func()) {
	r.Writer.Header().Set("X-Accel-Buffering", "no")
	ctx, cancel := context.WithCancelCause(r.Context())
	unregister := context.AfterFunc(r.gate.streams, func() {
		cancel(api.Errorf(api.Retry, "the agent is stopping"))
	})
	return ctx, func() {
		unregister()
		cancel(nil)
	}
}
