package ops

import (
	"bytes"
	"embed"
	"html/template"
	"net/http"
	"net/url"
	"strings"
)

// The console has one template in the directory console for each page, and one file console_PAGE.go with its endpoints.

//go:embed console
var consoleFiles embed.FS

const (
	pageSize = 50  // entries or changes in a list
	maxShown = 200 // entries in a preview

	policy = "default-src 'none'; style-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'"
)

// A page is the result of an endpoint of the console. If the endpoint also returns an error, the page shows the error on top.
type page struct {
	name  string // of the template, without .html
	title string
	data  any
}

// A redirect is the path of the page to show next.
type redirect string

// A view is what a template gets.
type view struct {
	Page, Title string
	Table       string // that the page is about, or empty
	Token       *Token // nil before the login
	Node        string
	URL         string     // of the request
	Form        url.Values // what was typed, and the query
	Problem     string
	Stale       bool        // the relay may lack changes
	Done        *changeStep // the change that the caller has just made, or nil
	Data        any
}

// pages returns the endpoints of the console. All are open to tokens for domains.
func (s *Server) pages() map[string]endpoint {
	return map[string]endpoint{
		"GET /{$}":                     {needs: anyToken, answer: s.showMail},
		"GET /search":                  {needs: anyToken, answer: s.showSearch},
		"GET /replace":                 {needs: anyToken, answer: s.showReplace},
		"POST /replace":                {needs: anyToken, answer: s.showReplace},
		"GET /changes":                 {needs: anyToken, answer: s.showChanges},
		"GET /change":                  {needs: anyToken, answer: s.showChange},
		"POST /undo":                   {needs: anyToken, answer: s.undoChange},
		"GET /relays":                  {needs: anyToken, answer: s.showRelays},
		"GET /people":                  {needs: admin, answer: s.showPeople},
		"POST /people":                 {needs: admin, answer: s.addPerson},
		"GET /people/revoke":           {needs: admin, answer: s.revokePerson},
		"POST /people/revoke":          {needs: admin, answer: s.revokePerson},
		"GET /tables":                  {needs: anyToken, answer: s.showTables},
		"GET /tables/{table}":          {needs: readTable, answer: s.showTable},
		"GET /tables/{table}/download": {needs: readTable, answer: s.downloadTable},
		"GET /tables/{table}/new":      {needs: writeTable, answer: s.showNewEntry},
		"GET /tables/{table}/entry":    {needs: readTable, answer: s.showEntry},
		"POST /tables/{table}/entry":   {needs: writeTable, answer: s.saveEntry},
		"POST /tables/{table}/undo":    {needs: writeTable, answer: s.undoEntry},
		"GET /tables/{table}/block":    {needs: writeTable, answer: s.blockSender},
		"POST /tables/{table}/block":   {needs: writeTable, answer: s.blockSender},
		"GET /tables/{table}/import":   {needs: writeTable, answer: s.showImport},
		"POST /tables/{table}/import":  {needs: writeTable, answer: s.importText},
	}
}

// A console serves pages.
type console struct {
	*Server
	templates *template.Template
	largeCh   chan struct{} // full while a large form of a stranger is in memory
}

// withConsole returns a handler that serves the pages of the console beside the API.
func (s *Server) withConsole(api http.Handler) http.Handler {
	funcs := template.FuncMap{"number": groupDigits, "when": formatWhen, "excerpt": searchExcerpt, "plain": withoutShell,
		"plainStep": plainStep, "tone": toneOf}
	pages := console{s, template.Must(template.New("").Funcs(funcs).ParseFS(consoleFiles, "console/*.html")), make(chan struct{}, 1)}
	mux := http.NewServeMux()
	mux.Handle("/v1/", api)
	for pattern, e := range s.pages() {
		mux.Handle(pattern, pages.handler(e, strings.HasPrefix(pattern, "POST")))
	}
	mux.HandleFunc("GET /login", pages.logIn)
	mux.HandleFunc("POST /login", pages.logIn)
	mux.HandleFunc("POST /logout", logOut)
	mux.HandleFunc("GET /style.css", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "max-age=300")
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

func (s console) handler(e endpoint, post bool) http.HandlerFunc {
	answer := e.answer
	e.domains, e.stream, e.newest = true, post, !post
	e.answer = func(c *call) (any, error) {
		if err := c.readForm(); err != nil {
			return nil, err
		}
		return answer(c)
	}
	return func(w http.ResponseWriter, r *http.Request) {
		c := &call{Request: r, w: w}
		result, err := s.serve(e, c)
		switch {
		case post && c.Form == nil:
			s.rescueForm(e, c, err)
		case hasKind(err, NoToken):
			s.send(c, redirect("/login?"+url.Values{"next": {r.URL.RequestURI()}}.Encode()), nil)
		default:
			s.send(c, result, err)
		}
	}
}

func hasKind(err error, kind Kind) bool { return err != nil && Classify(err).Kind == kind }

// send sends the result of an endpoint.
func (s console) send(c *call, result any, err error) {
	p, isPage := result.(page)
	switch to, isRedirect := result.(redirect); {
	case isPage:
	case err != nil:
		p = page{"error", "That did not work", c.PostForm}
	case isRedirect:
		http.Redirect(c.w, c.Request, string(to), http.StatusSeeOther)
		return
	default: // the endpoint has written the reply
		return
	}
	if fields, repeats := p.data.(url.Values); repeats {
		if fields.Del("token"); !isUTF8(fields) {
			p, err = page{"error", "That did not work", nil}, errNotUTF8
		}
	}
	v, status := view{Page: p.name, Title: p.title, Table: c.table, Token: c.token, Node: s.Node.Name(), URL: c.URL.RequestURI(),
		Form: c.Form, Stale: c.token != nil && s.staleReason() != "", Data: p.data}, http.StatusOK
	if err != nil {
		v.Problem, status = explainError(err, c.Method == http.MethodPost), Classify(err).status()
		if status == http.StatusUnauthorized { // that status would have to offer a login of HTTP's own
			status = http.StatusForbidden
		}
	} else if c.token != nil {
		v.Done = s.justDone(c)
	}
	var body bytes.Buffer
	if err := s.templates.ExecuteTemplate(&body, p.name+".html", v); err != nil {
		s.Logger.Error("cannot make a page of the console", "page", p.name, "err", err)
		http.Error(c.w, "the page cannot be made; the agent's log says why", http.StatusInternalServerError)
		return
	}
	c.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	c.w.WriteHeader(status)
	body.WriteTo(c.w) // an error means that the client has disconnected
}
