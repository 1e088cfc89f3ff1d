// Package console serves the web console, in which the holders of tokens look up and change entries.
//
// The console is for people without a shell on the relays, so its messages never mention commands or flags. It
// consists of plain HTML forms and works without JavaScript. Like the API, it calls packages service, helpdesk
// and review for everything, and makes no decisions about rights.
//
// Each page has a template in the directory assets, and a file here with its data type and handlers. A form that
// fails is shown again with what was typed, so that nobody loses their input.
package console

import (
	"embed"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"postraft/ops/api"
	checks "postraft/ops/check/review"
	"postraft/ops/console/once"
	"postraft/ops/relays/site"
	"postraft/ops/server/gate"
	"postraft/ops/server/theme"
	"postraft/ops/service/auth"
)

//go:embed assets
var assets embed.FS

const (
	// pageSize is the number of entries in a list.
	pageSize = 50

	// previewSize is the number of changed entries that a preview shows.
	previewSize = 200
)

// A handler serves one page. It may return a page together with an error, which is then shown at the top of that
// page. An error without a page gets a generic error page.
type handler func(r *request) (response, error)

// A protectedRoute is a page that needs a login and the given right.
type protectedRoute struct {
	needs  auth.Right
	handle handler
}

// protectedRoutes returns the pages that need a login, by their patterns for http.ServeMux.
func protectedRoutes() map[string]protectedRoute {
	return map[string]protectedRoute{
		"GET /{$}":      {auth.Authenticated, showStart},
		"GET /search":   {auth.Authenticated, showSearch},
		"GET /replace":  {auth.Authenticated, replaceRecipient},
		"POST /replace": {auth.WriteSomething, replaceRecipient},
		"GET /changes":  {auth.Authenticated, showChanges},
		"GET /change":   {auth.Authenticated, showChange},
		"POST /undo":    {auth.WriteSomething, undoChange},
		"GET /relays":   {auth.Authenticated, showRelays},
		"GET /tables":   {auth.Authenticated, showTables},
		"GET /problems": {auth.Authenticated, showProblems},

		"GET /person":       {auth.Authenticated, showPerson},
		"GET /arrival":      {auth.WriteSomething, addPerson},
		"POST /arrival":     {auth.WriteSomething, addPerson},
		"GET /name-change":  {auth.WriteSomething, renamePerson},
		"POST /name-change": {auth.WriteSomething, renamePerson},
		"GET /departure":    {auth.WriteSomething, removePerson},
		"POST /departure":   {auth.WriteSomething, removePerson},

		"GET /persons":       {auth.Authenticated, showRoster},
		"POST /person/lists": {auth.WriteSomething, changeMembership},

		"GET /changes/download": {auth.Authenticated, downloadChanges},

		"GET /domains":         {auth.Authenticated, showDomains},
		"GET /domain":          {auth.Authenticated, showDomain},
		"GET /domains/new":     {auth.WriteSomething, addDomain},
		"POST /domains/new":    {auth.WriteSomething, addDomain},
		"GET /domains/alias":   {auth.WriteSomething, aliasDomain},
		"POST /domains/alias":  {auth.WriteSomething, aliasDomain},
		"GET /domains/remove":  {auth.WriteSomething, removeDomain},
		"POST /domains/remove": {auth.WriteSomething, removeDomain},

		"GET /tables/{table}":          {auth.ReadTable, showTable},
		"GET /tables/{table}/download": {auth.ReadTable, downloadTable},
		"GET /tables/{table}/entry":    {auth.ReadTable, showEntry},

		"GET /tables/{table}/new":      {auth.WriteTable, showNewEntry},
		"POST /tables/{table}/entry":   {auth.WriteTable, saveEntry},
		"POST /tables/{table}/undo":    {auth.WriteTable, undoEntry},
		"GET /tables/{table}/block":    {auth.WriteTable, blockSender},
		"POST /tables/{table}/block":   {auth.WriteTable, blockSender},
		"GET /tables/{table}/import":   {auth.WriteTable, showImportForm},
		"POST /tables/{table}/import":  {auth.WriteTable, importText},
		"POST /tables/{table}/delete":  {auth.WriteTable, deleteEntries},
		"GET /tables/{table}/forward":  {auth.WriteTable, forwardMail},
		"POST /tables/{table}/forward": {auth.WriteTable, forwardMail},
		"GET /tables/{table}/rename":   {auth.WriteTable, renameEntry},
		"POST /tables/{table}/rename":  {auth.WriteTable, renameEntry},

		"GET /people":         {auth.ManageTokens, showTokens},
		"POST /people":        {auth.ManageTokens, createToken},
		"GET /people/edit":    {auth.ManageTokens, showTokenRights},
		"POST /people/edit":   {auth.ManageTokens, saveTokenRights},
		"GET /people/revoke":  {auth.ManageTokens, revokeToken},
		"POST /people/revoke": {auth.ManageTokens, revokeToken},
	}
}

// Config is the configuration of the console. All fields are required.
type Config struct {
	NodeName func() string // for the footer
	Logger   *slog.Logger
	Relays   *site.Site
	Reviewer *checks.Reviewer
	Forms    *once.Ledger

	// IgnoredChangeWarnings warns about each of the changed tables that some relay ignores.
	IgnoredChangeWarnings func(changed ...string) []api.Warning
}

// A console holds what all requests share.
type console struct {
	gate   *gate.Gate
	config Config

	// largeFormCh is a semaphore. It admits one large form of an anonymous client into memory at a time.
	largeFormCh chan struct{}
}

func (c *console) routes() map[string]http.HandlerFunc {
	routes := map[string]http.HandlerFunc{
		"GET /login":     c.showLogin,
		"POST /login":    c.logIn,
		"POST /logout":   c.logOut,
		"GET /style.css": serveStylesheet,
	}
	for pattern, route := range protectedRoutes() {
		routes[pattern] = func(w http.ResponseWriter, r *http.Request) {
			c.serveProtected(c.newRequest(w, r), route)
		}
	}
	return routes
}

// Patterns returns the sorted patterns of all paths, so that tests can check that they cover each one.
func Patterns() []string {
	var c console
	return slices.Sorted(maps.Keys(c.routes()))
}

// NewHandler returns the handler for the console.
func NewHandler(g *gate.Gate, config Config) http.Handler {
	c := &console{
		gate:        g,
		config:      config,
		largeFormCh: make(chan struct{}, 1),
	}
	mux := http.NewServeMux()
	for pattern, handler := range c.routes() {
		mux.Handle(pattern, handler)
	}
	return mux
}

func (c *console) serveProtected(r *request, route protectedRoute) {
	resp, err := c.runHandler(r, route)
	switch {
	case r.isPost() && r.Form == nil:
		// The gate has refused the request before its form was read.
		c.rescueForm(r, route, err)
	case api.HasKind(err, api.NoToken):
		next := url.Values{"next": {r.URL.RequestURI()}}
		c.respond(r, redirectTo("/login?"+next.Encode()), nil)
	default:
		c.respond(r, resp, err)
	}
}

// runHandler passes a request through the gate to the handler of its route.
func (c *console) runHandler(r *request, route protectedRoute) (response, error) {
	// A form gets current tables from its own barrier; see request.withQuorum.
	policy := gate.Policy{
		Needs:  route.needs,
		Stream: r.isPost(),
		Fresh:  !r.isPost(),
	}
	var resp response
	err := c.gate.Serve(r.Request, policy, func() error {
		if err := r.parseForm(); err != nil {
			return err
		}
		var err error
		resp, err = c.handleOnce(r, route.handle)
		if err == nil && resp.page != nil {
			// A confirmation traces mail, so it needs the context and the limits of the gate.
			r.done = newConfirmation(r)
		}
		return err
	})
	return resp, err
}

func serveStylesheet(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "max-age=300")
	http.ServeContent(w, r, "style.css", time.Time{}, strings.NewReader(theme.Stylesheet))
}
