package ops

import (
	"bytes"
	"cmp"
	"embed"
	"errors"
	"html/template"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/tables"
)

//go:embed console
var consoleFiles embed.FS

const (
	// tokenCookie has the token of a person who has logged in. Its name makes browsers send it only to this host, over HTTPS.
	tokenCookie = "__Host-postraft"

	loginTime = 12 * time.Hour
	pageSize  = 50       // entries
	maxForm   = 16 << 20 // bytes
	maxShown  = 200      // changes in the preview of an import

	policy = "default-src 'none'; style-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
)

// A page is the result of an endpoint of the console: a template in the directory console, with its data.
type page struct {
	name string
	data any
}

// A redirect is the path of the page to show next.
type redirect string

// withConsole returns a handler that serves the pages of the console beside the API.
func (s *Server) withConsole(api http.Handler) http.Handler {
	templates := template.Must(template.ParseFS(consoleFiles, "console/*.html"))
	mux := http.NewServeMux()
	mux.Handle("/v1/", api)
	for pattern, e := range map[string]endpoint{
		"GET /{$}":                    {needs: anyToken, domains: true, newest: true, answer: s.showCluster},
		"GET /tables/{table}":         {needs: readTable, domains: true, newest: true, answer: s.showTable},
		"GET /tables/{table}/entry":   {needs: readTable, domains: true, newest: true, answer: s.showEntry},
		"POST /tables/{table}/entry":  {needs: writeTable, domains: true, stream: true, answer: s.saveEntry},
		"POST /tables/{table}/undo":   {needs: writeTable, domains: true, answer: s.undoEntry},
		"GET /tables/{table}/import":  {needs: writeTable, domains: true, answer: s.showImport},
		"POST /tables/{table}/import": {needs: writeTable, domains: true, stream: true, answer: s.showImport},
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			c := &call{Request: r, w: w}
			result, err := s.serve(e, c)
			s.sendPage(c, templates, result, err)
		})
	}
	mux.HandleFunc("GET /login", func(w http.ResponseWriter, r *http.Request) {
		s.sendPage(&call{Request: r, w: w}, templates, page{"login.html", nil}, nil)
	})
	mux.HandleFunc("POST /login", func(w http.ResponseWriter, r *http.Request) {
		r.Body = http.MaxBytesReader(w, r.Body, 4096)
		r.Header.Set("Authorization", "Bearer "+strings.TrimSpace(r.FormValue("token")))
		if _, err := s.findToken(r); err != nil {
			s.Logger.Warn("login refused", "from", r.RemoteAddr)
			s.sendPage(&call{Request: r, w: w}, templates, page{"login.html", Classify(err)}, nil)
			return
		}
		setLogin(w, strings.TrimSpace(r.FormValue("token")), loginTime)
		http.Redirect(w, r, "/", http.StatusSeeOther)
	})
	mux.HandleFunc("POST /logout", func(w http.ResponseWriter, r *http.Request) {
		setLogin(w, "", -1)
		http.Redirect(w, r, "/login", http.StatusSeeOther)
	})
	mux.HandleFunc("GET /style.css", func(w http.ResponseWriter, r *http.Request) {
		http.ServeFileFS(w, r, consoleFiles, "console/style.css")
	})
	safe := http.NewCrossOriginProtection().Handler(mux) // forms of other sites change nothing
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "same-origin")
		h.Set("Cache-Control", "no-store")
		h.Set("Connection", "close") // until the token is known: strangers could keep all connections busy
		safe.ServeHTTP(w, r)
	})
}

func setLogin(w http.ResponseWriter, token string, lifetime time.Duration) {
	http.SetCookie(w, &http.Cookie{Name: tokenCookie, Value: token, Path: "/", MaxAge: int(lifetime.Seconds()),
		Secure: true, HttpOnly: true, SameSite: http.SameSiteStrictMode})
}

// sendPage sends the result of an endpoint of the console.
func (s *Server) sendPage(c *call, templates *template.Template, result any, err error) {
	status := http.StatusOK
	if err != nil {
		e := Classify(err)
		if e.Kind == NoToken {
			http.Redirect(c.w, c.Request, "/login", http.StatusSeeOther)
			return
		}
		status, result = e.status(), page{"error.html", e}
	}
	if to, ok := result.(redirect); ok {
		http.Redirect(c.w, c.Request, string(to), http.StatusSeeOther)
		return
	}
	p := result.(page)
	var body bytes.Buffer
	if err := templates.ExecuteTemplate(&body, p.name, struct {
		Table string // that the page is about, or empty
		Token *Token // nil before the login
		Node  string
		Data  any
	}{c.table, c.token, s.Node.Name(), p.data}); err != nil {
		s.Logger.Error("cannot make a page of the console", "page", p.name, "err", err)
		http.Error(c.w, "the page cannot be made; the agent's log says why", http.StatusInternalServerError)
		return
	}
	c.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	c.w.WriteHeader(status)
	body.WriteTo(c.w) // an error means that the client has disconnected
}

// showCluster shows the state of the cluster, what to do about it, and the tables.
func (s *Server) showCluster(c *call) (any, error) {
	members, err := c.node.Members(c.Context())
	if err != nil {
		return nil, err
	}
	return page{"cluster.html", map[string]any{"Status": s.visibleStatus(c), "Members": members}}, nil
}

// showTable shows the entries whose keys begin with the parameter q, page by page.
func (s *Server) showTable(c *call) (any, error) {
	search := string(c.node.Fold(c.table, []byte(strings.TrimSpace(c.query("q")))))
	typ := c.node.TypeOf(c.table, "")
	if dict.IsPattern(typ) {
		search = ""
	}
	list, err := c.node.Page(c.table, []byte(search), []byte(c.query("after")), pageSize+1)
	if err != nil {
		return nil, err
	}
	next := ""
	if len(list) > pageSize {
		list = list[:pageSize]
		next = "?" + url.Values{"q": {search}, "after": {list[pageSize-1].Key}}.Encode()
	}
	return page{"table.html", map[string]any{"Rules": dict.IsPattern(typ), "Search": search, "Entries": list, "Next": next}}, nil
}

// A change is one row in the history of an entry, or in the preview of an import.
type change struct {
	tables.Event
	Who, Before, After string
	CanUndo            bool
}

// showEntry shows what Postfix gets for a key, and the history of its entry.
func (s *Server) showEntry(c *call) (any, error) {
	e, err := c.node.Explain(c.table, c.key, true)
	if err == nil && !e.Found {
		e, err = c.node.Explain(c.table, c.key, false)
	}
	if err != nil {
		return nil, err
	}
	history, err := c.node.History(c.table, []byte(e.Asked))
	if err != nil {
		return nil, err
	}
	var now []byte
	if e.Found {
		now = []byte(e.Value)
	}
	var changes []change
	for _, event := range slices.Backward(history.Events) {
		p := change{event, cmp.Or(event.Token, event.Node), string(event.Old), string(event.New), tables.CanUndo(event, now)}
		if event.Way != fsm.WayCommand {
			p.Who += ", " + event.Way.String()
		}
		changes = append(changes, p)
	}
	seen, rules := etag(now), dict.IsPattern(e.Type)
	return page{"entry.html", struct {
		tables.Explanation
		Rules    bool
		Seen     string
		CanWrite bool
		Follows  error // why a change would be undone
		Warnings []string
		Changes  []change
	}{e, rules, seen, c.token.check(writeTable, c.table) == nil && !rules, s.Sources.CheckWrite(c.table, false),
		s.watchedWarnings(c.table), changes}}, nil
}

// saveEntry changes an entry, unless somebody else has changed it since the form was shown.
func (s *Server) saveEntry(c *call) (any, error) {
	if err := c.ParseForm(); err != nil {
		return nil, Errorf(Usage, "read the form: %v", err)
	}
	c.key = []byte(c.PostForm.Get("key"))
	if seen := c.PostForm.Get("seen"); seen != "" {
		c.Header.Set("If-Match", seen)
	} else {
		c.Header.Set("If-None-Match", "*")
	}
	value := []byte(c.PostForm.Get("value"))
	if c.PostForm.Get("do") == "delete" {
		value = nil
	}
	return c.entryPage(), s.changeEntry(c, value)
}

func (s *Server) undoEntry(c *call) (any, error) {
	_, err := s.undo(c)
	return c.entryPage(), err
}

func (c *call) entryPage() redirect {
	return redirect("/tables/" + url.PathEscape(c.table) + "/entry?" + url.Values{"key": {string(c.key)}}.Encode())
}

// showImport shows the form for an import, then what the import would change, and then does it.
func (s *Server) showImport(c *call) (any, error) {
	shown := struct {
		Text    string
		Result  *tables.ImportResult // of a dry run
		Changes []change
		More    int // changes that are not shown
		Problem string
		Seen    string // digest of the table that the changes refer to
	}{}
	if c.Method == http.MethodGet {
		return page{"import.html", &shown}, nil
	}
	c.Body = http.MaxBytesReader(c.w, c.Body, maxForm)
	// ParseMultipartForm alone reports no error of a form in another encoding, such as one that is too large or was cut off.
	if err := cmp.Or(c.ParseForm(), c.ParseMultipartForm(maxForm)); err != nil && !errors.Is(err, http.ErrNotMultipart) {
		return nil, Errorf(Usage, "read the form: %v", err)
	}
	shown.Text = strings.ReplaceAll(c.PostFormValue("text"), "\r\n", "\n")
	if f, _, err := c.FormFile("file"); err == nil {
		text, err := io.ReadAll(f)
		f.Close()
		if err != nil {
			return nil, err
		}
		shown.Text = cmp.Or(string(text), shown.Text)
	}
	opts := tables.ImportOptions{Type: c.node.TypeOf(c.table, ""), DryRun: c.PostFormValue("seen") == "",
		Force: c.PostFormValue("force") != "", IfDigest: c.PostFormValue("seen")}
	content, _, err := pattern.Load(strings.NewReader(shown.Text), opts.Type,
		dict.SourceOptions{NoUTF8: c.node.SettingsOf(c.table).NoUTF8})
	if err == nil && !utf8.ValidString(shown.Text) && c.node.SettingsOf(c.table).NoUTF8 {
		err = Errorf(BadData, "a browser would change text that is not UTF-8").Advise("use: postraft table import")
	}
	if err = cmp.Or(err, s.Sources.CheckWrite(c.table, false)); err != nil {
		shown.Problem = err.Error()
		return page{"import.html", &shown}, nil
	}
	opts.MayBeEmpty = !content.IsBlank()
	result, err := c.node.Import(c.Context(), c.table, opts, content.All())
	logImport(s.Logger, c.table, opts, result, err)
	if err != nil {
		return nil, err
	}
	if !opts.DryRun {
		return redirect("/tables/" + url.PathEscape(c.table)), nil
	}
	shown.Result = &result
	if t, ok := c.node.FSM().State().Table(c.table); ok {
		shown.Seen = c.node.Part(c.table, t).Digest().String()
	}
	changes, err := c.node.Diff(c.Context(), c.table, content.All())
	if err != nil {
		return nil, err
	}
	for d := range changes {
		if len(shown.Changes) == maxShown {
			shown.More++
			continue
		}
		d.Key = bytes.Clone(d.Key) // see fsm.Diff
		shown.Changes = append(shown.Changes, change{Event: tables.Event{Change: d}, Before: string(d.Old), After: string(d.New)})
	}
	return page{"import.html", &shown}, nil
}
