// Package apiv0 serves the API of the versions before 1.0, so that their commands and scripts keep working. It
// is mounted only on the admin socket, and it is frozen: new features go into package apiv1.
//
// Its paths also start with /v1/. Unlike the current API, it names a table in the query parameter "name",
// encodes keys and values in base64, folds no keys, and reads the local tables without asking the leader.
package apiv0

import (
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/access/auth"
	"postraft/ops/internal/server/gate"
)

// defaultTimeout applies to a request without api.TimeoutHeader.
const defaultTimeout = 10 * time.Second

// A route describes one endpoint.
type route struct {
	handle handler

	upload    bool // the handler reads the body itself
	aboutKeys bool // see gate.Policy
	dryRun    bool // see gate.Policy
	endless   bool // no timeout applies

	// shared is true if the current API has an endpoint with the same pattern.
	shared bool
}

// routes returns all endpoints, by their patterns for http.ServeMux.
func routes() map[string]route {
	return map[string]route{
		"GET /v1/status":   {handle: withResult(getStatus), shared: true},
		"GET /v1/members":  {handle: withResult(listMembers), shared: true},
		"GET /v1/tables":   {handle: withResult(listTables), shared: true},
		"GET /v1/snapshot": {handle: saveSnapshot, shared: true},
		"POST /v1/join":    {handle: withoutResult(joinCluster), shared: true},
		"POST /v1/leave":   {handle: withoutResult(leaveCluster), shared: true},

		"GET /v1/reach":            {handle: withResult(awaitIndex)},
		"POST /v1/remove":          {handle: withoutResult(removeMember)},
		"POST /v1/transfer-leader": {handle: withoutResult(transferLeader)},
		"GET /v1/keyring":          {handle: withResult(listKeys)},
		"POST /v1/keyring/reload":  {handle: withResult(reloadKeys)},
		"POST /v1/keyring/use":     {handle: withResult(useKey)},
		"POST /v1/keyring/remove":  {handle: withResult(removeKey)},

		"GET /v1/table":           {handle: withResult(getTable)},
		"POST /v1/table":          {handle: withResult(createTable)},
		"DELETE /v1/table":        {handle: withResult(dropTable)},
		"POST /v1/table/settings": {handle: withResult(configureTable)},
		"GET /v1/table/entries":   {handle: listEntries},
		"POST /v1/table/import":   {handle: withResult(importTable), upload: true, dryRun: true},
		"POST /v1/table/diff":     {handle: diffTable, upload: true, dryRun: true},
		"POST /v1/table/restore":  {handle: withResult(restoreTable), dryRun: true},
		"POST /v1/snapshot":       {handle: withResult(restoreSnapshot), upload: true},

		"POST /v1/table/get":     {handle: withResult(getEntry), aboutKeys: true, dryRun: true},
		"POST /v1/table/lookup":  {handle: withResult(lookUpKeys), aboutKeys: true, dryRun: true},
		"POST /v1/table/explain": {handle: withResult(explainLookup), dryRun: true},
		"POST /v1/table/put":     {handle: withResult(putEntry), aboutKeys: true},
		"POST /v1/table/delete":  {handle: withResult(deleteEntry), aboutKeys: true},

		"GET /v1/table/watch":   {handle: watchTable, endless: true},
		"GET /v1/table/history": {handle: withResult(getHistory)},
	}
}

// Patterns returns the sorted patterns of all endpoints, so that tests can check that they cover each one.
func Patterns() []string {
	return slices.Sorted(maps.Keys(routes()))
}

// NewHandler returns a handler that serves this API, and passes all other requests to the handler of the
// current API.
func NewHandler(g *gate.Gate, current http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", current)
	for pattern, route := range routes() {
		handler := serveRoute(g, route)
		if route.shared {
			handler = dispatchShared(handler, current)
		}
		mux.Handle(pattern, handler)
	}
	return mux
}

// dispatchShared returns the handler for a path that both APIs have. It tells them apart by the client.
func dispatchShared(old, current http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.Contains(r.RequestURI, "?"):
			// This API has no query on these paths, and the current client always sends a "?".
			current.ServeHTTP(w, r)
		case isOldCommand(r), r.URL.Path == "/v1/join":
			// A join without a query has its addresses in the body, as only this API allows.
			old.ServeHTTP(w, r)
		default:
			// This is a script, which may have been written for either API.
			current.ServeHTTP(&dualErrorWriter{ResponseWriter: w}, r)
		}
	})
}

// isOldCommand reports whether a request without a query comes from the postraft command.
func isOldCommand(r *http.Request) bool {
	return r.Host == "agent" && r.Header.Get(api.TimeoutHeader) != "" && strings.HasPrefix(r.UserAgent(), "Go-")
}

// serveRoute returns the HTTP handler that passes requests through the gate to a route's handler.
func serveRoute(g *gate.Gate, route route) http.Handler {
	policy := gate.Policy{
		Needs:     auth.OperatorOnly,
		Stream:    route.upload,
		AboutKeys: route.aboutKeys,
		DryRun:    route.dryRun,
	}
	return http.HandlerFunc(func(w http.ResponseWriter, httpReq *http.Request) {
		w.Header().Set(api.VersionHeader, api.Version)
		w.Header().Set("Content-Type", "application/octet-stream") // JSON replies overwrite it

		r := g.NewRequest(w, httpReq)
		invalid := parseCommonParameters(r, route)
		err := g.Serve(r, policy, func() error {
			// An invalid request is reported only after the gate has checked the user.
			if invalid != nil {
				return invalid
			}
			return route.handle(r)
		})
		if err != nil {
			writeError(r, err)
		}
	})
}

// parseCommonParameters sets the timeout and the table of a request, and validates its boolean parameters.
func parseCommonParameters(r *gate.Request, route route) error {
	r.Timeout = defaultTimeout
	if text := r.Header.Get(api.TimeoutHeader); text != "" {
		timeout, err := time.ParseDuration(text)
		if err != nil || timeout <= 0 {
			return api.Errorf(api.Usage, "timeout %q: want a duration such as 10s", text)
		}
		r.Timeout = timeout
	}
	if route.endless {
		r.Timeout = 0
	}

	for _, name := range []string{"all", "exact", "merge", "dry_run"} {
		text := r.Query(name)
		if _, err := strconv.ParseBool(text); err != nil && text != "" {
			return api.Errorf(api.Usage, "%s=%q: want true or false", name, text)
		}
	}

	if r.URL.Path != "/v1/table" && !strings.HasPrefix(r.URL.Path, "/v1/table/") {
		return nil
	}
	r.Table = r.Query("name")
	return dict.CheckTableName(r.Table)
}

// boolParam returns a parameter that parseCommonParameters has validated. Unlike in the current API, an empty
// value means false.
func boolParam(r *gate.Request, name string) bool {
	value, _ := strconv.ParseBool(r.Query(name))
	return value
}
