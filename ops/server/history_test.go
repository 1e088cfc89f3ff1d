package server

import (
	"html"
	"regexp"
	"strings"
	"testing"

	"postraft/ops/api"
	"postraft/ops/opstest"
)

// TestAPI_Undo ensures that neither the API nor the console undoes a later change of somebody else, and that a token lists and
// undoes only what it has the right to.
func TestAPI_Undo(t *testing.T) {
	t.Parallel()
	local, r := serveRemote(t, opstest.NewNode(t, nil), nil)
	desk, script := token(t, local, api.Token{Name: "desk", Write: true}), token(t, local, api.Token{Name: "script", Write: true})
	r.token = desk
	r.wants(200, "", "PUT", "/v1/tables/other", "hidden 1\n")
	r.wants(200, "", "PUT", "/v1/tables/t/entries/a", `{"value":"2"}`)
	_, page, _ := r.do("GET", "/tables/t/entry?key=a", "")
	buttons := regexp.MustCompile(`action="([^"]*/undo[^"]*)"`).FindAllStringSubmatch(page, -1)
	if len(buttons) != 1 {
		t.Fatalf("want one Undo button: %s", page)
	}
	button := resolve(t, "/tables/t/entry", html.UnescapeString(buttons[0][1]))
	r.token = script
	r.wants(200, "", "PUT", "/v1/tables/t/entries/a", `{"value":"3"}`)
	r.token = desk
	r.wants(412, "last by script on", "POST", button, "")
	r.wants(412, "last by script on", "POST", "/v1"+button, "")
	r.wants(200, `"old":"2","value":"3"`, "POST", "/v1/tables/t/undo?key=A", "")
	r.wants(303, "", "POST", button, "")
	r.wants(200, `"value":"1"`, "GET", "/v1/tables/t/entries/a", "")
	r.wants(400, "parameter key", "POST", "/v1/tables/t/undo", "")
	r.wants(400, "since", "GET", "/v1/history?since=x", "")
	r.wants(200, `"table":"other"`, "GET", "/v1/history?by=desk&since=7d", "")

	r.token = token(t, local, api.Token{Name: "reader", Tables: []string{"t"}})
	r.wants(403, "is read-only", "POST", button, "")
	r.wants(403, "is read-only", "POST", "/v1"+button, "")
	r.wants(403, "has no access to table other", "GET", "/v1/history?table=other", "")
	_, list, _ := r.do("GET", "/v1/history", "")
	if own := strings.Count(list, `"table":"t"`); own < 4 || own != strings.Count(list, `"table":`) {
		t.Errorf("history for a token of one table: %s", list)
	}
}
