package ops

import (
	"cmp"
	"encoding/json"
	"net/http"
	"strconv"
	"strings"
	"time"

	"postraft/dict"
)

// The files former*.go serve the API of the versions before 1.0, on admin.sock only. That API names a table in the parameter
// "name", has keys and values in base64, folds no key, and reads the node's own tables without asking the leader.

// withFormer returns a handler that serves the former API, and leaves all other requests to api.
func (s *Server) withFormer(api http.Handler) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/", api)
	for pattern, e := range map[string]endpoint{
		"GET /v1/reach":            {answer: s.formerReach},
		"POST /v1/remove":          {answer: withJSON(s.formerRemove)},
		"POST /v1/transfer-leader": {answer: withJSON(s.formerTransfer)},
		"GET /v1/keyring":          {answer: s.formerKeyring},
		"POST /v1/keyring/reload":  {answer: s.formerKeyring},
		"POST /v1/keyring/use":     {answer: withJSON(s.formerChangeKey)},
		"POST /v1/keyring/remove":  {answer: withJSON(s.formerChangeKey)},
		"GET /v1/table":            {answer: s.getTable},
		"POST /v1/table":           {answer: formerCreate},
		"DELETE /v1/table":         {answer: formerDrop},
		"POST /v1/table/settings":  {answer: withJSON(formerSettings)},
		"POST /v1/table/get":       {answer: withJSON(formerGet)},
		"POST /v1/table/lookup":    {answer: withJSON(s.formerLookup)},
		"POST /v1/table/explain":   {answer: withJSON(formerExplain)},
		"POST /v1/table/put":       {answer: withJSON(s.formerPut)},
		"POST /v1/table/delete":    {answer: withJSON(s.formerDelete)},
		"GET /v1/table/entries":    {answer: formerEntries},
		"POST /v1/table/import":    {answer: s.formerImport, stream: true},
		"POST /v1/table/diff":      {answer: formerDiff, stream: true},
		"GET /v1/table/watch":      {answer: s.formerWatch},
		"GET /v1/table/history":    {answer: formerHistory},
		"POST /v1/table/restore":   {answer: s.formerRestoreVersion},
		"POST /v1/snapshot":        {answer: s.formerRestoreSnapshot, stream: true},
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) { s.serveFormer(e, w, r) })
	}
	// Both APIs have these paths. The former one had no query there, and a Client always sends a "?".
	today := s.endpoints()
	for pattern, answer := range map[string]func(*call) (any, error){
		"GET /v1/status":   today["GET /v1/status"].answer,
		"GET /v1/members":  today["GET /v1/members"].answer,
		"GET /v1/tables":   s.listTables,
		"GET /v1/snapshot": formerSaveSnapshot,
		"POST /v1/join":    withJSON(s.formerJoin),
		"POST /v1/leave":   today["POST /v1/leave"].answer,
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			fromCommand := r.Host == "agent" && r.Header.Get(timeoutHeader) != "" && strings.HasPrefix(r.UserAgent(), "Go-")
			switch {
			case strings.Contains(r.RequestURI, "?"):
				api.ServeHTTP(w, r)
			case fromCommand || r.URL.Path == "/v1/join":
				s.serveFormer(endpoint{answer: answer}, w, r)
			default: // a script, written for either API
				api.ServeHTTP(bothErrors{w}, r)
			}
		})
	}
	return mux
}

// serveFormer answers a request of the former API.
func (s *Server) serveFormer(e endpoint, w http.ResponseWriter, r *http.Request) {
	w.Header().Set(apiHeader, apiVersion)
	w.Header().Set("Content-Type", "application/octet-stream") // for an endpoint that writes its reply
	answer, invalid := e.answer, translateFormer(r)
	e.needs, e.answer = operator, func(c *call) (any, error) { // serve checks the user first
		if invalid != nil {
			return nil, invalid
		}
		return answer(c)
	}
	result, err := s.serve(e, &call{Request: r, w: w})
	if _, done := result.(written); done && err == nil {
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if err != nil {
		problem := newFormerError(err)
		w.Header().Set("Connection", "close") // the body of the request may not have been read
		w.WriteHeader(problem.status())
		result = problem
	} else if result == nil {
		result = struct{}{}
	}
	json.NewEncoder(w).Encode(result) // an error means that the client has disconnected
}

// translateFormer checks the table, the flags and the timeout of a request, and puts them where today's API has them.
func translateFormer(r *http.Request) error {
	query, timeout := r.URL.Query(), cmp.Or(r.Header.Get(timeoutHeader), "10s")
	if d, err := time.ParseDuration(timeout); err != nil || d <= 0 {
		return Errorf(Usage, "timeout %q: want a duration such as 10s", timeout)
	}
	if r.URL.Path == "/v1/table/watch" {
		timeout = "0s"
	}
	r.Header = http.Header{timeoutHeader: {timeout}} // no other header had a meaning
	for _, name := range []string{"all", "exact", "merge", "dry_run"} {
		text := cmp.Or(query.Get(name), "false")
		if _, err := strconv.ParseBool(text); err != nil {
			return Errorf(Usage, "%s=%q: want true or false", name, text)
		}
		setQuery(r, name, text)
	}
	if strings.HasPrefix(r.URL.Path+"/", "/v1/table/") {
		r.SetPathValue("table", query.Get("name"))
		return dict.CheckTableName(query.Get("name"))
	}
	return nil
}

// setQuery sets a parameter for an endpoint of today's API.
func setQuery(r *http.Request, name string, values ...string) {
	query := r.URL.Query()
	query[name] = values
	r.URL.RawQuery = query.Encode()
}

// withJSON returns the answer of an endpoint whose request is a T in JSON.
func withJSON[T any](answer func(*call, T) (any, error)) func(*call) (any, error) {
	return func(c *call) (any, error) {
		var request T
		if err := c.decode(&request); err != nil {
			return nil, err
		}
		return answer(c, request)
	}
}

// A formerError is the JSON of an Error in the former API.
type formerError struct {
	Kind Kind   `json:"kind"`
	Text string `json:"error"`
	Next string `json:"next,omitempty"`
}

func newFormerError(err error) formerError {
	e := Classify(err)
	if e.Kind == Full { // there was no such kind; both have the same exit code
		return formerError{Retry, e.Text, e.Next}
	}
	return formerError{e.Kind, e.Text, e.Next}
}

func (e formerError) status() int {
	if e.Kind == UnknownOutcome {
		return http.StatusServiceUnavailable
	}
	return (&Error{Kind: e.Kind}).status()
}

// bothErrors adds the text of a formerError to a problem of today's API.
type bothErrors struct{ http.ResponseWriter }

// Unwrap is for http.ResponseController.
func (w bothErrors) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w bothErrors) Write(b []byte) (int, error) {
	var problem map[string]any
	if w.Header().Get("Content-Type") != "application/problem+json" || json.Unmarshal(b, &problem) != nil {
		return w.ResponseWriter.Write(b)
	}
	problem["error"] = problem["detail"]
	return len(b), json.NewEncoder(w.ResponseWriter).Encode(problem)
}
