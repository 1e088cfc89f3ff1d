package ops

import (
	"bytes"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"postraft/dict"
	"postraft/ops/tables"
)

// apiVersion is the version of the API. Every reply has it in the header apiHeader.
const apiVersion = "1"

const (
	apiHeader     = "Postraft-Api"
	indexHeader   = "Postraft-Index"
	timeoutHeader = "Postraft-Timeout"
	warningHeader = "Postraft-Warning"

	maxTimeout     = time.Hour
	defaultTimeout = time.Minute // for a request without timeoutHeader

	// maxBody limits the JSON of a request. An entry of the largest size fits: a byte can take six, and two more in base64.
	maxBody = 8*(dict.MaxValueLen+dict.MaxKeyLen) + 4096
)

// An endpoint answers one kind of request.
type endpoint struct {
	needs  right
	newest bool // the tables must have every change that was answered before
	stream bool // answer reads the body
	answer func(c *call) (result any, err error)
}

// written is the result of an endpoint that has written its reply.
type written struct{}

// endpoints returns all endpoints of the API, by their patterns for http.ServeMux. openapi.json describes them.
func (s *Server) endpoints() map[string]endpoint {
	remove := func(c *call) (any, error) { return nil, s.Node.Remove(c.Context(), c.PathValue("name")) }
	lead := func(c *call) (any, error) { return nil, s.Node.TransferLeader(c.Context(), c.query("name")) }
	sources := func(c *call) (any, error) { return s.Sources.AskLeader(c.Context(), s.Node) }
	return map[string]endpoint{
		"/v1/": {stream: true, answer: func(c *call) (any, error) {
			return nil, Errorf(Usage, "%s %s is not part of version %s of the API", c.Method, c.URL.Path, apiVersion)
		}},
		"GET /v1/openapi.json": {answer: func(*call) (any, error) { return json.RawMessage(openAPI), nil }},
		"GET /v1/status":       {answer: func(c *call) (any, error) { return s.visibleStatus(c), nil }},
		"GET /v1/members":      {answer: func(c *call) (any, error) { return c.node.Members(c.Context()) }},

		"GET /v1/history":                            {needs: anyToken, newest: true, answer: s.listChanges},
		"GET /v1/tables":                             {newest: true, answer: s.listTables},
		"GET /v1/tables/{table}":                     {needs: readTable, newest: true, answer: s.getTable},
		"PUT /v1/tables/{table}":                     {needs: writeTable, stream: true, answer: s.importTable},
		"POST /v1/tables/{table}/diff":               {needs: readTable, newest: true, stream: true, answer: s.diff},
		"POST /v1/tables/{table}/restore":            {needs: writeTable, answer: s.restoreVersion},
		"POST /v1/tables/{table}/undo":               {needs: writeTable, answer: s.undo},
		"GET /v1/tables/{table}/history":             {needs: readTable, newest: true, answer: s.history},
		"GET /v1/tables/{table}/uses":                {needs: operator, answer: s.tableUses},
		"GET /v1/tables/{table}/watch":               {needs: readTable, newest: true, answer: s.watch},
		"GET /v1/tables/{table}/entries":             {needs: readTable, newest: true, answer: s.listEntries},
		"POST /v1/tables/{table}/entries":            {needs: readTable, newest: true, answer: s.lookup},
		"GET /v1/tables/{table}/entries/{key...}":    {needs: readTable, newest: true, answer: s.get},
		"PUT /v1/tables/{table}/entries/{key...}":    {needs: writeTable, answer: s.put},
		"DELETE /v1/tables/{table}/entries/{key...}": {needs: writeTable, answer: s.delete},

		"POST /v1/commands":         {needs: operator, answer: s.changeTable},
		"POST /v1/join":             {needs: operator, answer: s.join},
		"POST /v1/leave":            {needs: operator, answer: func(c *call) (any, error) { return nil, s.Node.Leave(c.Context()) }},
		"DELETE /v1/members/{name}": {needs: operator, answer: remove},
		"POST /v1/leader":           {needs: operator, answer: lead},
		"POST /v1/keyring":          {needs: operator, answer: s.keyring},
		"GET /v1/sources":           {needs: operator, answer: sources},
		"POST /v1/sources/{table}":  {needs: operator, newest: true, answer: s.syncSource},
		"GET /v1/snapshot":          {needs: operator, newest: true, answer: s.saveSnapshot},
		"PUT /v1/snapshot":          {needs: operator, stream: true, answer: s.restoreSnapshot},
		"GET /v1/tokens":            {needs: operator, newest: true, answer: s.listTokens},
		"POST /v1/tokens":           {needs: operator, answer: s.createToken},
		"DELETE /v1/tokens/{name}":  {needs: operator, answer: s.revokeToken},
	}
}

// A call is a request with what its endpoint needs.
type call struct {
	*http.Request
	w     http.ResponseWriter
	node  tables.Node // the history names the token of what is changed with it
	token *Token      // nil for an operator
	table string      // in the path
	key   []byte      // in the path or the query; nil if there is none
	body  []byte      // unless the endpoint has stream
}

// query returns a parameter of the query.
func (c *call) query(name string) string { return c.URL.Query().Get(name) }

// flag reports whether the query has a parameter without a value, or with one that means yes.
func (c *call) flag(name string) bool {
	yes, err := strconv.ParseBool(c.query(name))
	return c.URL.Query().Has(name) && (yes || err != nil)
}

// decode reads the JSON in the body.
func (c *call) decode(into any) error {
	in := json.NewDecoder(bytes.NewReader(c.body))
	in.DisallowUnknownFields()
	if err := in.Decode(into); err != nil {
		return Errorf(Usage, "read request: %v", err)
	}
	return nil
}

// serveAPI answers a request of the API.
func (s *Server) serveAPI(e endpoint) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(apiHeader, apiVersion)
		c := &call{Request: r, w: w}
		result, err := s.serve(e, c)
		switch {
		case err != nil:
			writeProblem(c.w, Classify(err))
		case result != written{}:
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set(indexHeader, strconv.FormatUint(s.Node.FSM().State().Index, 10))
			json.NewEncoder(c.w).Encode(result) // an error means that the client has disconnected
		}
	}
}

// writeProblem sends an error as RFC 9457 wants it.
func writeProblem(w http.ResponseWriter, e *Error) {
	status := e.status()
	w.Header().Set("Content-Type", "application/problem+json")
	w.Header().Set("Connection", "close") // the body of the request may not have been read
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(struct {
		Title  string `json:"title"`
		Status int    `json:"status"`
		*Error
	}{http.StatusText(status), status, e})
}

// serve does what an endpoint is for, if the caller may ask for it. It logs each failure, and each change from another host.
func (s *Server) serve(e endpoint, c *call) (result any, err error) {
	ctx, log := c.Context(), s.Logger.With("request", c.Pattern)
	defer func() {
		if t, ok := c.w.(*transfer); ok && t.late && err != nil {
			err = errLate
		}
		level, text := slog.LevelDebug, "request served"
		if err != nil {
			kind := Classify(err).Kind
			level, text, log = logLevels[kind], "request failed", log.With("kind", kind)
			if level != slog.LevelDebug { // else err may have a key
				log = log.With("err", err)
			}
		} else if c.token != nil && e.needs != anyToken && e.needs != readTable {
			level = slog.LevelInfo
		}
		log.Log(ctx, level, text)
	}()
	if log, err = s.admit(e, c, log); err != nil {
		return nil, err
	}
	if strings.Contains(c.Pattern, "{key") || c.URL.Query().Has("key") {
		c.key = []byte(c.PathValue("key") + c.query("key"))
	}
	timeout, err := time.ParseDuration(c.Header.Get(timeoutHeader))
	if err != nil {
		timeout = defaultTimeout
	}
	if timeout = min(timeout, maxTimeout); timeout <= 0 && c.token != nil {
		timeout = maxTimeout
	}
	if timeout > 0 { // else there is no limit
		limit, stop := limitTime(c.Request, timeout)
		defer stop()
		c.Request = c.WithContext(limit)
		c.Body = limit
	}
	if !e.stream { // to read the body also tells the client that the request is taken
		if c.body, err = io.ReadAll(http.MaxBytesReader(c.w, c.Body, maxBody)); err != nil {
			return nil, Errorf(Usage, "read request: %v", err)
		}
	}
	if e.newest {
		warning, err := s.waitNewest(c)
		if err != nil {
			return nil, err
		}
		c.w.Header().Set(warningHeader, warning)
	}
	c.node = s.Node
	if c.token != nil {
		c.node.Token = c.token.Name
	}
	result, err = e.answer(c)
	if err != nil && c.key == nil { // the request is about a table, not about a key
		if e := Classify(err); e.Kind == NoTable {
			return nil, &Error{NotFound, e.Text, e.Next}
		}
	}
	return result, err
}

// admit finds out who asks for what, and returns an error if the caller may not. It adds both to the log.
func (s *Server) admit(e endpoint, c *call, log *slog.Logger) (_ *slog.Logger, err error) {
	if uid, local := c.Context().Value(uidKey{}).(int); local {
		log = log.With("uid", uid)
		err = checkUser(uid)
	} else {
		log = log.With("from", c.RemoteAddr)
		c.token, err = s.findToken(c.Request)
	}
	if err != nil {
		return log, err
	}
	if c.token != nil {
		log = log.With("token", c.token.Name)
		c.w.Header().Del("Connection") // see withConsole
		t := newTransfer(c.w, c.Body, s.Silence)
		c.w, c.Body = t, http.MaxBytesReader(c.w, t, s.MaxUpload)
	}
	if c.table = c.PathValue("table"); c.table != "" {
		log = log.With("table", c.table)
		if err := dict.CheckTableName(c.table); err != nil {
			return log, err
		}
	}
	return log, c.token.check(e.needs, c.table)
}

// checkUser returns an error unless the user may operate the agent.
func checkUser(uid int) error {
	if uid != 0 && uid != os.Geteuid() {
		return Errorf(Denied, "user %d may not operate this agent", uid).Advise("run it as root or as the user of the agent")
	}
	return nil
}

// logLevels has the level at which a failed request is logged, if that is not INFO. It is DEBUG for mistakes of the caller.
var logLevels = map[Kind]slog.Level{Internal: slog.LevelError, Denied: slog.LevelWarn, NoToken: slog.LevelWarn,
	NotFound: slog.LevelDebug, NoTable: slog.LevelDebug, Exists: slog.LevelDebug, BadData: slog.LevelDebug, Usage: slog.LevelDebug}
