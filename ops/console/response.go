package console

import (
	"bytes"
	"errors"
	"html/template"
	"net/http"
	"net/url"
	"regexp"
	"sync"
	"time"

	"postraft/ops/api"
	"postraft/ops/console/wording"
	"postraft/ops/server/gate"
	"postraft/ops/server/theme"
)

// A page is the data for one template.
type page interface {
	// template returns the name of the template, without ".html".
	template() string

	// title returns the heading of the page.
	title() string
}

// A response is what a handler wants to send: a page or a redirect. The zero value means that the handler has
// written the reply itself, or has only an error to report.
type response struct {
	page     page
	location string
}

func show(p page) response {
	return response{page: p}
}

func redirectTo(location string) response {
	return response{location: location}
}

// errorPage reports an error that belongs to no particular page.
type errorPage struct {
	Fields url.Values // of the failed form, which the page offers to send again; nil if there are none
}

func (errorPage) template() string { return "error" }
func (errorPage) title() string    { return "Request failed" }

// A view is the root object of every template.
type view struct {
	Page  string // name of the template
	Title string
	Data  page

	Node      string     // name of this relay
	URL       string     // of the request
	Form      url.Values // the query and the submitted fields
	Table     string     // that the page is about; may be empty
	Zone      string     // the relay's time zone, in which forms take and show times
	Token     *api.Token // nil before the login
	IsProxied bool       // the person has logged in at a reverse proxy, and can only log out there

	Problem string        // the error to show at the top; may be empty
	Stale   bool          // this relay may lack recent changes
	Done    *confirmation // the change that the caller has just made; may be nil

	Effects       *problemsView // the problems for which a change was refused; may be nil
	IsUnconfirmed bool          // Problem only asks for a confirmation
	HasCorrected  bool          // the form shows a suggested address

	holidayZone *time.Location // in which this browser has last entered a date
}

// InOwnZone formats a time for the zone in which the person has last entered a date. It returns "" if that is the relay's.
func (v view) InOwnZone(t time.Time) string {
	if v.holidayZone == time.Local {
		return ""
	}
	return t.In(v.holidayZone).Format("2 Jan 2006, 15:04") + " in " + v.holidayZone.String()
}

// templates returns the parsed pages. Most agents never serve one, so that work is not part of their start.
var templates = sync.OnceValue(func() *template.Template {
	return template.Must(template.New("").Funcs(templateFuncs()).ParseFS(assets, "assets/*.html"))
})

func templateFuncs() template.FuncMap {
	funcs := theme.Funcs()
	funcs["number"] = wording.Number
	funcs["count"] = wording.Count
	funcs["when"] = wording.Time
	funcs["shorten"] = shorten
	funcs["unbroken"] = unbroken
	funcs["segments"] = regexp.MustCompile(`[^:/]*[:/]?`).FindAllString // A line may be broken after each.
	funcs["ordinal"] = func(index int) int { return index + 1 }
	return funcs
}

func (c *console) respond(r *request, resp response, err error) {
	switch {
	case resp.page != nil:
		c.render(r, resp.page, err)
	case err != nil:
		c.renderResubmission(r, err, func(fields url.Values) page { return errorPage{Fields: fields} })
	case resp.location != "":
		redirect(r.Writer, r.Request.Request, resp.location)
	}
}

// renderResubmission renders a page that carries the fields of a failed form, so that it can be sent again.
func (c *console) renderResubmission(r *request, err error, newPage func(fields url.Values) page) {
	fields := r.PostForm
	fields.Del("token") // a page must never contain a secret that was typed into the login form
	fields.Del(pageIDField)
	if !isValidUTF8(fields) {
		c.render(r, errorPage{}, wording.ErrNotUTF8)
		return
	}
	c.render(r, newPage(fields), err)
}

// render sends a page. If err is not nil, it is shown at the top and determines the status.
func (c *console) render(r *request, p page, err error) {
	v := c.newView(r, p)
	status := http.StatusOK
	if err != nil {
		v.Problem = wording.Error(err, r.isPost())
		status = gate.StatusOf(err)
	}
	v.Done = r.done
	v.Effects = r.problems
	v.IsUnconfirmed = errors.Is(err, errUnconfirmed)
	v.HasCorrected = r.hasCorrected
	if status == http.StatusUnauthorized {
		// That status would oblige the reply to offer HTTP authentication.
		status = http.StatusForbidden
	}

	// The page is buffered so that a failing template does not produce half a page.
	var body bytes.Buffer
	memory := r.NewReservation()
	err = templates().ExecuteTemplate(memory.Buffer(&body), p.template()+".html", v)
	if refusal := memory.Err(); refusal != nil {
		http.Error(r.Writer, "This page is too large for the free memory of this relay. Try again later.", gate.StatusOf(refusal))
		return
	}
	if err != nil {
		c.config.Logger.Error("cannot render a page of the console", "page", p.template(), "err", err)
		http.Error(r.Writer, "the page cannot be rendered; the agent's log says why", http.StatusInternalServerError)
		return
	}
	r.Writer.Header().Set("Content-Type", "text/html; charset=utf-8")
	r.Writer.WriteHeader(status)
	r.Writer.Write(withRelativeLinks(withPageID(body.Bytes()), r.URL)) // fails only if the client has disconnected
}

func (c *console) newView(r *request, p page) view {
	v := view{
		Page:  p.template(),
		Title: p.title(),
		Data:  p,
		Node:  c.config.NodeName(),
		URL:   r.URL.RequestURI(),
		Form:  r.Form,
		Zone:  time.Now().Format("MST"),

		holidayZone: rememberedZone(r).location(),
	}
	// Before the login, a page says nothing about tables or the cluster.
	if token, ok := r.Session.Caller().Token(); ok {
		v.Token = &token
		v.IsProxied = r.Session.Caller().IsProxied()
		v.Table = r.Table
		_, v.Stale = r.Session.Staleness()
	}
	return v
}
