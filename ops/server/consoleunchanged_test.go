package server

// This file tests one rule for every form of the console: submitting it unchanged changes nothing. It follows the links of the console
// as a browser would, so it also finds a form that is added later.

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/html"

	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/console"
)

// isCommand reports whether the forms of a route are a request in themselves, such as the confirmation of a departure. They do not show
// a state that could be sent back unchanged.
func isCommand(pattern string) bool {
	return slices.Contains([]string{
		"POST /login", "POST /logout", "POST /undo", "POST /tables/{table}/undo", "POST /people/revoke",
		"POST /departure", "POST /domains/remove", "POST /replace",
	}, pattern)
}

// addAwkwardContent adds what a form could send back in another spelling, or lose.
func addAwkwardContent(local *localClient, r *remote) {
	r.wants(200, "", "PUT", "/v1/tables/rules?type=pcre", "\n# <first>\nif /^Subject:/\n/a&b/   REJECT one\n  two\nendif\n\n")
	r.wants(200, "", "PUT", "/v1/tables/networks?type=cidr", "# ours\n203.0.113.0/24   OK\n")
	for _, entry := range []struct{ table, key, body string }{
		{table: "aliases", key: "tight@example.com", body: `{"value":"ann@example.com,Bob@Example.com ,  ann@example.com,","note":"a <b> & c"}`},
		{table: "aliases", key: "quoted@example.com", body: `{"value":"\"Lee, Ann\"@far.test bob@example.com"}`},
		{table: "aliases", key: "away@example.com", body: `{"value":"ann@example.com,bob@example.com","note":"usual"}`},
		{table: "aliases", key: "away@example.com", body: `{"value":"bob@example.com,x@far.test","note":"holiday","expires":"26h7m9s"}`},
		{table: "aliases", key: "fair@example.com", body: `{"value":"ann@example.com","expires":"90m"}`},
		{table: "access", key: "spam.test", body: `{"value":"reject  Go  away"}`},
		{table: "networks", key: "192.0.2.0/24", body: `{"value":"REJECT  no","note":"abuse"}`},
		{table: "networks", key: "198.51.100.7", body: `{"value":"REJECT","expires":"1h"}`},
	} {
		r.wants(200, "", "PUT", entryPath(entry.table, entry.key), entry.body)
	}
	token(r.t, local, api.Token{
		Name:    "delegate",
		Write:   true,
		Domains: []string{"example.com", "xn--bcher-kva.example"},
		Tables:  []string{"aliases", "future"},
		Expires: time.Now().Add(50 * time.Hour),
	})
	token(r.t, local, api.Token{Name: "manager", Write: true, Manage: true})
}

// TestConsole_UnchangedForms ensures that no form changes an entry, its note, its expiry or a token unless somebody has edited it.
func TestConsole_UnchangedForms(t *testing.T) {
	testkit.Slow(t)
	simulate(t, testConsoleUnchangedForms)
}

func testConsoleUnchangedForms(t *testing.T) {
	local, r := newSiteDesk(t)
	addAwkwardContent(local, r)
	state := func() string {
		infos, err := local.operator.Tables(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var versions []uint64
		for _, info := range infos {
			versions = append(versions, info.Version)
		}
		_, log, _ := r.do("GET", "/changes/download", "") // It also has the changes of tokens.
		return fmt.Sprintln(versions) + log
	}

	routes := http.NewServeMux()
	for _, pattern := range console.Patterns() {
		routes.Handle(pattern, http.NotFoundHandler())
	}
	submitted := map[string]bool{}
	before := state()
	for _, f := range crawlForms(r) {
		// A form that answers with a preview is confirmed as well.
		for range 2 {
			_, pattern := routes.Handler(&http.Request{Method: "POST", URL: f.action})
			if isCommand(pattern) {
				break
			}
			submitted[pattern] = true
			status, reply, _ := r.do("POST", f.action.RequestURI(), f.fields.Encode(), form("")...)
			if after := state(); after != before {
				t.Errorf("POST %s with %v has made a change: %.600s", f.action, f.fields, after)
				before = after
			}
			_, forms := parsePage(t, f.action, reply)
			preview := slices.IndexFunc(forms, func(next htmlForm) bool { return next.action.Path == f.action.Path })
			if status != http.StatusOK || preview < 0 {
				break
			}
			f = forms[preview]
			f.fields.Del("preview") // The button that saves has no name.
		}
	}

	for _, pattern := range console.Patterns() {
		if strings.HasPrefix(pattern, "POST ") && !isCommand(pattern) && !submitted[pattern] {
			t.Errorf("no page has a form for %s: add content that makes it appear", pattern)
		}
	}
}

// An htmlForm is what a browser posts for the first button of a form that nobody has edited.
type htmlForm struct {
	action *url.URL
	fields url.Values

	isEditable bool // it has more than a button, such as "Leave the list"
}

// crawlForms returns the distinct editable forms of all pages that links lead to.
func crawlForms(r *remote) []htmlForm {
	var found []htmlForm
	seen := map[string]bool{}
	isNew := func(id string) bool {
		wasSeen := seen[id]
		seen[id] = true
		return !wasSeen
	}
	for queue := []*url.URL{{Path: "/"}}; len(queue) > 0; queue = queue[1:] {
		_, page, _ := r.do("GET", queue[0].RequestURI(), "")
		links, forms := parsePage(r.t, queue[0], page)
		for _, link := range links {
			if link.Host == "" && isNew(link.RequestURI()) {
				queue = append(queue, link)
			}
		}
		for _, f := range forms {
			if f.isEditable && isNew(f.action.String()+" "+f.fields.Encode()) {
				found = append(found, f)
			}
		}
	}
	return found
}

// parsePage returns the links of a page, and its forms with the method POST.
func parsePage(t testing.TB, base *url.URL, page string) (links []*url.URL, forms []htmlForm) {
	document, err := html.Parse(strings.NewReader(page))
	if err != nil {
		t.Fatal(err)
	}
	resolve := func(reference string) *url.URL {
		resolved, err := base.Parse(reference)
		if err != nil {
			t.Fatal(err)
		}
		return resolved
	}
	for node := range document.Descendants() {
		attributes := attributesOf(node)
		switch {
		case isElement(node, "a"):
			links = append(links, resolve(attributes.Get("href")))
		case isElement(node, "form") && attributes.Get("method") == "post":
			forms = append(forms, htmlForm{action: resolve(attributes.Get("action")), fields: fieldsOf(node), isEditable: isEditable(node)})
		}
	}
	return links, forms
}

func isEditable(form *html.Node) bool {
	for node := range form.Descendants() {
		isVisibleInput := isElement(node, "input") && attributesOf(node).Get("type") != "hidden"
		if isVisibleInput || isElement(node, "textarea") || isElement(node, "select") {
			return true
		}
	}
	return false
}

// fieldsOf returns the initial values of a form's controls, by the rules of HTML.
func fieldsOf(form *html.Node) url.Values {
	fields := url.Values{}
	hasButton := false
	for node := range form.Descendants() {
		attributes := attributesOf(node)
		name, kind := attributes.Get("name"), attributes.Get("type")
		switch {
		case attributes.Has("disabled"):
		case isElement(node, "button") && !hasButton:
			hasButton = true
			fields.Add(name, attributes.Get("value"))
		case isElement(node, "textarea"):
			fields.Add(name, strings.ReplaceAll(textOf(node), "\n", "\r\n"))
		case isElement(node, "select"):
			fields.Add(name, selectedOption(node))
		case !isElement(node, "input") || kind == "file":
		case (kind == "checkbox" || kind == "radio") && !attributes.Has("checked"):
		case kind == "checkbox" && !attributes.Has("value"):
			fields.Add(name, "on")
		default:
			fields.Add(name, attributes.Get("value"))
		}
	}
	fields.Del("") // A control without a name is not sent.
	return fields
}

// selectedOption returns the value of the option that is marked as selected, or else of the first one.
func selectedOption(list *html.Node) string {
	var chosen *html.Node
	for node := range list.Descendants() {
		if isElement(node, "option") && (chosen == nil || attributesOf(node).Has("selected")) {
			chosen = node
		}
	}
	if chosen == nil {
		return ""
	}
	if attributes := attributesOf(chosen); attributes.Has("value") {
		return attributes.Get("value")
	}
	return strings.TrimSpace(textOf(chosen))
}

func isElement(node *html.Node, name string) bool {
	return node.Type == html.ElementNode && node.Data == name
}

func attributesOf(node *html.Node) url.Values {
	attributes := url.Values{}
	for _, attribute := range node.Attr {
		attributes.Set(attribute.Key, attribute.Val)
	}
	return attributes
}

// textOf returns the content of an element that can only have text.
func textOf(node *html.Node) string {
	if node.FirstChild == nil {
		return ""
	}
	return node.FirstChild.Data
}
