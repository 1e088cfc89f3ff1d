package server

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"postraft/ops/api"
	"postraft/ops/opstest"
)

func TestTokens_EditKeepsTheSecret(t *testing.T) {
	t.Parallel()
	local, r := serveRemote(t, opstest.NewNode(t, nil), nil)
	ben := token(t, local, api.Token{Name: "ben"})
	admin := token(t, local, api.Token{Name: "admin", Write: true, Admin: true})
	edit := func(body string) {
		t.Helper()
		r.token = admin
		r.wants(200, `"name":"ben"`, "PATCH", "/v1/tokens/ben", body)
		r.token = ben
	}
	edit(`{"write":true,"domains":["My.org"]}`)
	r.wants(200, "", "PUT", entryPath("t", "a@my.org"), `{"value":"b@my.org"}`)
	r.wants(403, "", "GET", entryPath("t", "a"), "")
	edit(`{"domains":[]}`)
	r.wants(200, "", "PUT", entryPath("t", "a"), `{"value":"2"}`)

	// Nobody can give a right that they lack, or let one outlive their own.
	r.token = token(t, local, api.Token{Name: "lead", Tables: []string{"t"}, Write: true, Admin: true, Expires: time.Now().Add(time.Hour)})
	r.wants(404, "", "PATCH", "/v1/tokens/ben", `{"tables":["t"]}`)
	r.wants(403, "restricted to the tables", "PATCH", "/v1/tokens/lead", `{"tables":[]}`)
	r.wants(403, "may not expire later", "PATCH", "/v1/tokens/lead", `{"expires":"never"}`)

	r.token = ""
	session := form(r.logIn(admin))
	r.wants(200, `name="write" checked`, "GET", "/people/edit?name=ben", "", session...)
	r.wants(303, "", "POST", "/people/edit?name=ben", "table=t", session...)
	r.wants(200, "changed the rights of the token ben", "GET", "/changes", "", session...)
	r.token = ben
	r.wants(403, "read-only", "PUT", entryPath("t", "a"), `{"value":"3"}`)
}

func TestTokens_EditEndsStreams(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	local, r := serveRemote(t, node, nil)
	request, err := http.NewRequest("GET", r.url+"/v1/tables/t/watch", nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Header.Set("Authorization", "Bearer "+token(t, local, api.Token{Name: "ben"}))
	stream, err := r.http.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Body.Close()
	if _, err := local.EditToken(t.Context(), "ben", api.TokenChange{Tables: &[]string{"other"}}); err != nil {
		t.Fatal(err)
	}
	opstest.Fill(t, node, opstest.Pairs("hidden", "1"))
	if text, _ := io.ReadAll(stream.Body); !strings.Contains(string(text), "have changed") || strings.Contains(string(text), "hidden") {
		t.Errorf("the stream has: %s", text)
	}
}

func TestTokens_LastUseNeedsNoLogEntry(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	local, r := serveRemote(t, node, nil)
	isUsed := func() bool {
		tokens, err := local.Tokens(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		return !tokens[0].LastUsed.IsZero()
	}
	r.token = token(t, local, api.Token{Name: "ben"})
	if isUsed() {
		t.Error("a new token counts as used")
	}
	index := node.FSM().State().Index
	r.wants(200, "", "GET", "/v1/tables?local", "")
	if node.FSM().State().Index != index || !isUsed() {
		t.Error("want a use without a log entry")
	}
	if err := local.RevokeToken(t.Context(), "ben"); err != nil {
		t.Fatal(err)
	}
	token(t, local, api.Token{Name: "ben"})
	if isUsed() {
		t.Error("a token has the use of an earlier one of its name")
	}
}
