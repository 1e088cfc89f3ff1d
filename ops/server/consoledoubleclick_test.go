package server

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/opstest"
)

// pageID returns the field that identifies a newly loaded page.
func (r *remote) pageID() []string {
	r.t.Helper()
	return []string{"page_id", fieldOf(r.shows(true, "", "/people"), "page_id")}
}

func shownSecret(page string) string {
	return regexp.MustCompile(`\w+\.[A-Z2-7]{26}`).FindString(page)
}

// TestConsole_SentTwice ensures that a form which is sent twice is confirmed twice, and that the same input from a new page is refused.
func TestConsole_SentTwice(t *testing.T) {
	simulate(t, testConsoleSentTwice)
}

func testConsoleSentTwice(t *testing.T) {
	_, r := newSiteDesk(t)
	arrival := hidden(r.send(200, "", "/arrival", "address", "kim@example.com"))
	for _, test := range []struct {
		path    string
		fields  []string
		status  int
		text    string
		refusal int
	}{
		{path: "/arrival", fields: arrival, status: 303, text: "Saved.", refusal: 409},
		{path: membershipPath, fields: []string{"address", anna, "list", "info@example.com"}, status: 303, text: "Saved.", refusal: 409},
		{path: "/people", fields: []string{"name", "ada"}, status: 200, text: "Token created.", refusal: 409},
		{path: "/people/revoke", fields: []string{"name", "ada"}, status: 200, text: "Revoked.", refusal: 404},
	} {
		fields := append(r.pageID(), test.fields...)
		first := r.send(test.status, test.text, test.path, fields...)
		second := r.send(test.status, test.text, test.path, fields...)
		if unfoldedText(first) != unfoldedText(second) {
			t.Errorf("%s is confirmed with\n%s\nand then with\n%s", test.path, unfoldedText(first), unfoldedText(second))
		}
		r.send(test.refusal, "", test.path, append(r.pageID(), test.fields...)...)
	}
}

// TestConsole_SentAgainAfterRevert ensures that a form is saved again if its first change has been reverted, as after the Back button.
// The first confirmation would claim something that is no longer true.
func TestConsole_SentAgainAfterRevert(t *testing.T) {
	simulate(t, testConsoleSentAgainAfterRevert)
}

func testConsoleSentAgainAfterRevert(t *testing.T) {
	local, r := newSiteDesk(t)
	joining := append(r.pageID(), "address", anna, "list", "info@example.com")
	for range 3 {
		r.send(303, "Saved.", membershipPath, joining...)
		r.send(303, "Saved.", membershipPath, joining...)
		r.hasValue("aliases", "info@example.com", "bob@example.com, "+anna)
		r.put("aliases", "info@example.com", "bob@example.com")
	}

	creation := append(r.pageID(), "name", "ada")
	revocation := append(r.pageID(), "name", "ada")
	for range 2 {
		ada := *r
		ada.token = shownSecret(r.send(200, "Token created.", "/people", creation...))
		ada.wants(200, "", "GET", "/v1/tables", "")
		r.send(200, "Revoked.", "/people/revoke", revocation...)
		ada.wants(401, "", "GET", "/v1/tables", "")
	}

	// The name now belongs to another token, so the first secret is of no use.
	token(t, local, api.Token{Name: "ada"})
	r.send(409, "already", "/people", creation...)
}

// TestConsole_OwnTokenRevokedTwice ensures that the second click does not claim that nothing was saved, although its session has ended.
func TestConsole_OwnTokenRevokedTwice(t *testing.T) {
	simulate(t, testConsoleOwnTokenRevokedTwice)
}

func testConsoleOwnTokenRevokedTwice(t *testing.T) {
	_, r := newSiteDesk(t)
	id := r.pageID()
	otherID := r.pageID()
	session := r.logIn(r.token)
	browser := *r
	browser.token = ""

	for range 2 {
		header := browser.wants(303, "", "POST", "/people/revoke", "name=desk&page_id="+id[1], form(session)...)
		if target := resolve(t, "/people/revoke", header.Get("Location")); target != "/login" {
			t.Errorf("the revocation leads to %s", target)
		}
	}
	_, page, _ := browser.do("POST", "/people/revoke", "name=desk&page_id="+otherID[1], form(session)...)
	if !strings.Contains(page, "nothing was saved yet") {
		t.Errorf("a form from another page is not refused: %s", page)
	}
}

// TestConsole_AbandonedForm ensures that the second click shows a working token although the browser has closed the first connection in
// the middle of the change, and that no other caller gets that secret.
func TestConsole_AbandonedForm(t *testing.T) {
	t.Parallel()
	disk := newHeldDisk(t)
	local, r := serveRemote(t, opstest.NewNode(t, disk.install), nil)
	r.token = token(t, local, api.Token{Name: "desk", Admin: true})
	id := r.pageID()
	body := url.Values{id[0]: {id[1]}, "name": {"ada"}}.Encode()

	ctx, abandon := context.WithCancel(t.Context())
	first, err := http.NewRequestWithContext(ctx, "POST", r.url+"/people", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	first.Header.Set("Authorization", "Bearer "+r.token)
	first.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	disk.hold()
	go func() {
		<-disk.reached
		abandon()
	}()
	if reply, err := r.http.Do(first); err == nil {
		reply.Body.Close()
		t.Fatalf("the first request has got the reply %s", reply.Status)
	}
	disk.release()
	testkit.Eventually(t, "the abandoned request has created the token", func() error {
		if _, tokens, _ := r.do("GET", "/v1/tokens", ""); !strings.Contains(tokens, `"ada"`) {
			return errors.New("the tokens are " + tokens)
		}
		return nil
	})

	fields := append(id, "name", "ada")
	ada := *r
	ada.token = shownSecret(r.send(200, "Token created.", "/people", fields...))
	ada.wants(200, "", "GET", "/v1/tables", "")
	r.as(local, api.Token{Name: "other", Admin: true}).send(409, "already", "/people", fields...)
}

// TestConsole_EveryFormHasPageID ensures that no page has a form for changes whose repetition would go unnoticed.
func TestConsole_EveryFormHasPageID(t *testing.T) {
	simulate(t, testConsoleEveryFormHasPageID)
}

func testConsoleEveryFormHasPageID(t *testing.T) {
	m := newMatrix(t)
	for pattern, row := range permissionMatrix {
		if strings.HasPrefix(row.target, "/v1/") {
			continue
		}
		method, _, _ := strings.Cut(pattern, " ")
		_, page, _ := m.send("admin-writer", method, row)
		if forms, ids := strings.Count(page, `method="post"`), strings.Count(page, `name="page_id"`); forms != ids {
			t.Errorf("%s has %d forms and %d IDs", pattern, forms, ids)
		}
	}
}
