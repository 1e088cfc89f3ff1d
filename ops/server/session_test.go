package server

import (
	"fmt"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/cluster/trust"
	"postraft/ops/api"
	"postraft/ops/opstest"
)

// logIn logs in to the console, and returns the value of the session cookie.
func (r *remote) logIn(secret string) string {
	r.t.Helper()
	header := r.wants(303, "", "POST", "/login", "token="+secret, form("")...)
	cookie, err := http.ParseSetCookie(header.Get("Set-Cookie"))
	if err != nil {
		r.t.Fatalf("the login has set no cookie: %v", err)
	}
	return cookie.Value
}

// resolve returns the path and query to which a link on a page leads.
func resolve(t testing.TB, page, link string) string {
	t.Helper()
	base, err := url.Parse(page)
	if err != nil {
		t.Fatal(err)
	}
	target, err := base.Parse(link)
	if err != nil || target.Host != "" {
		t.Fatalf("the link %q on %s leaves the host: %v", link, page, err)
	}
	return target.RequestURI()
}

// TestSession_Rejected ensures that a session is only good for the console, and only as it was issued. A rejection takes a
// second, so the requests are sent together.
func TestSession_Rejected(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	local, r := serveRemote(t, node, nil)
	secret := token(t, local, api.Token{Name: "desk.one"})
	token(t, local, api.Token{Name: "boss", Admin: true})
	session := r.logIn(secret)
	if strings.Contains(session, strings.TrimPrefix(secret, "desk.one.")) {
		t.Fatalf("the cookie %s contains the token", session)
	}
	r.wants(200, "desk.one", "GET", "/tables", "", form(session)...)

	ofReusedName := r.logIn(token(t, local, api.Token{Name: "reused"}))
	if err := local.RevokeToken(t.Context(), "reused"); err != nil {
		t.Fatal(err)
	}
	token(t, local, api.Token{Name: "reused"})
	expired, err := serverConfig(t, node, nil).Service.LogIn(t.Context(), secret, -time.Second)
	if err != nil {
		t.Fatal(err)
	}
	fields := strings.Split(session, ":")
	prolonged := fmt.Sprintf("%s:%d:%s", fields[0], time.Now().Add(1000*time.Hour).Unix(), fields[2])
	renamed := "boss:" + fields[1] + ":" + fields[2]

	var requests sync.WaitGroup
	for _, cookie := range []string{secret, expired, prolonged, renamed, ofReusedName, "::", "x"} {
		requests.Go(func() { r.wants(303, "", "GET", "/tables", "", form(cookie)...) })
	}
	for _, header := range [][]string{form(session), form(secret), {"Authorization", "Bearer " + session}} {
		requests.Go(func() { r.wants(401, "", "GET", "/v1/tables", "", header...) })
	}
	requests.Go(func() { r.wants(403, "", "POST", "/login", "token="+session, form("")...) })
	requests.Wait()
	r.http.CloseIdleConnections()
}

// TestSession_LogOut ensures that a logout ends a copy of the cookie, but neither the token nor a later session, and is no change.
func TestSession_LogOut(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	local, r := serveRemote(t, node, nil)
	secret := token(t, local, api.Token{Name: "reader"})
	before := fmt.Sprint(node.FSM().State().Tables())
	for range 3 {
		session := r.logIn(secret)
		r.wants(200, "", "GET", "/tables", "", form(session)...)
		r.wants(303, "", "POST", "/logout", "", form(session)...)
		r.wants(303, "", "GET", "/tables", "", form(session)...)
		r.wants(303, "", "POST", "/logout", "", form(session)...)
	}
	if after := fmt.Sprint(node.FSM().State().Tables()); after != before {
		t.Errorf("a logout has changed the tables from %s to %s", before, after)
	}
}

// TestSession_SecretRotation ensures that a session lasts for as long as the secret that has signed it is accepted.
func TestSession_SecretRotation(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	local, r := serveRemote(t, node, nil)
	secret := token(t, local, api.Token{Name: "desk"})
	setSecrets := func(secrets ...string) {
		if err := node.SetSecrets(secrets); err != nil {
			t.Fatal(err)
		}
	}
	previous := node.Secrets()[0]
	next := trust.NewSecret()

	before := r.logIn(secret)
	setSecrets(next, previous)
	r.wants(200, "", "GET", "/tables", "", form(before)...)
	during := r.logIn(secret)
	setSecrets(next)
	r.wants(200, "", "GET", "/tables", "", form(during)...)
	r.wants(303, "", "GET", "/tables", "", form(before)...)
}

// TestConsole_BelowPath ensures that every link, form and redirect stays below the path at which a proxy has mounted the console.
func TestConsole_BelowPath(t *testing.T) {
	simulate(t, testConsoleBelowPath)
}

func testConsoleBelowPath(t *testing.T) {
	const mount = "/mail/postraft"
	links := regexp.MustCompile(` (?:href|action|formaction|src)="([^"]*)"`)
	m := newMatrix(t)
	check := func(page, link string) {
		target, _, _ := strings.Cut(resolve(t, mount+page, link), "?")
		path, isBelow := strings.CutPrefix(target, mount)
		if !isBelow {
			t.Errorf("%s: %s leads to %s", page, link, target)
			return
		}
		if status, _, _ := m.remote.do("OPTIONS", path, ""); status != http.StatusMethodNotAllowed {
			t.Errorf("%s: %s leads to %s, which is not a page: status %d", page, link, target, status)
		}
	}

	checked := map[string]bool{}
	for pattern, row := range permissionMatrix {
		if strings.HasPrefix(row.target, "/v1/") {
			continue
		}
		method, _, _ := strings.Cut(pattern, " ")
		for _, caller := range []string{"none", "admin-writer"} {
			m.reset()
			target := m.expand(caller, row.target)
			_, page, header := m.remote.do(method, target, m.expand(caller, row.body), form(m.sessionFor(caller, row))...)
			if location := header.Get("Location"); location != "" {
				check(target, location)
			}
			for _, match := range links.FindAllStringSubmatch(page, -1) {
				link := html.UnescapeString(match[1])
				if strings.HasPrefix(link, "data:") {
					continue // the icon of the browser's tab
				}
				if resolved := resolve(t, mount+target, link); !checked[resolved] {
					checked[resolved] = true
					check(target, link)
				}
			}
		}
	}
	if len(checked) < 20 {
		t.Errorf("only %d links were found", len(checked))
	}

	m.remote.token = m.secrets["writer"]
	m.remote.wants(200, "", "PUT", "/v1/tables/t/entries/a", `{"value":"<a href=\"/x\">"}`)
	m.remote.wants(200, "href=&#34;/x", "GET", "/tables/t/entry?key=a", "")
}
