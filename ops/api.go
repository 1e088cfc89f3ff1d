package ops

import (
	"encoding/json"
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

// A call is a request with what its endpoint needs.
type call struct {
	*http.Request
	w     http.ResponseWriter
	node  tables.Node // with the name and the domains of the token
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

// serveAPI answers a request of the API.
func (s *Server) serveAPI(e endpoint) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set(apiHeader, apiVersion)
		c := &call{Request: r, w: w}
		result, err := s.serve(e, c)
		switch {
		case err != nil:
			c.writeProblem(Classify(err))
		case result != written{}:
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set(indexHeader, strconv.FormatUint(s.Node.FSM().State().Index, 10))
			json.NewEncoder(c.w).Encode(result) // an error means that the client has disconnected
		}
	}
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
		} else if c.token != nil && (e.needs != anyToken || c.Method == http.MethodPost) && e.needs != readTable {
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
	if err := c.checkKey(); err != nil {
		return nil, err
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
		if err := c.readBody(); err != nil {
			return nil, err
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
		c.node.Token, c.node.Domains = c.token.Name, c.token.Domains
	}
	result, err = e.answer(c)
	if err != nil && c.key == nil { // the request is about a table, not about a key
		if e := Classify(err); e.Kind == NoTable {
			return nil, &Error{Kind: NotFound, Text: e.Text, Next: e.Next}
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
	if c.token.hasDomains() && !e.domains && e.needs != operator {
		return log, Errorf(Denied, "the token %s is only for some domains, and this request is about all", c.token.Name)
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
	NotFound: slog.LevelDebug, NoTable: slog.LevelDebug, Exists: slog.LevelDebug, BadData: slog.LevelDebug, Usage: slog.LevelDebug,
	Changed: slog.LevelDebug}
