package server

// A bulk route accepts or returns several keys, tables or changes, and must check the caller's rights for each of them.
//
// Every request in this file is about three items, named alpha, beta and gamma. It is sent with three tokens, each of which lacks the
// right to one item. So the forbidden item comes first, in the middle and last, both in the request and in sorted order. A fourth token
// has all three rights, and shows that the request itself is valid.

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"postraft/ops/api"
)

// A bulkCase is a valid request about all items.
type bulkCase struct {
	route  string // the pattern; {table} is "aliases", and {name} is the token "clerk"
	query  string // $INDEX is the index of the last change of all items, and $BEFORE the index before that
	body   string
	header []string
	want   func(*testing.T, bulkOutcome) // what the route must do about a forbidden item

	needsPostfix bool
	prepare      func(*bulkSite) // completes the site; may be nil
}

// commonBulkCases returns the requests that can involve both forbidden keys and forbidden tables.
func commonBulkCases(kind itemKind) []bulkCase {
	const replacement = `{"old":"bob@example.com","new":"kim@example.com"}`
	const nameChange = `{"address":"bob@example.com","new_address":"rob@example.com"}`
	const departure = `{"address":"bob@example.com","outcome":"moved","successor":"bob@elsewhere.test"}`
	arrival := `{"address":"new@example.com","lists":` + kind.array("$KEY") + `}`
	return []bulkCase{
		{route: "GET /v1/history", want: omits},
		{route: "GET /v1/find", query: "text=list", want: omits},
		{route: "GET /v1/check", want: omits, needsPostfix: true, prepare: (*bulkSite).breakLists},
		{route: "GET /v1/route", query: "address=all@example.com", want: conceals, needsPostfix: true, prepare: (*bulkSite).nestLists},
		{route: "GET /v1/tokens", want: omits, prepare: (*bulkSite).issueTokens},

		{route: "POST /v1/batch", body: kind.batch(`"value":"kim@example.com"`), want: refuses},
		{route: "POST /v1/batch", query: "force", body: kind.batch(`"delete":true`), want: refuses},
		// A change without an effect would still confirm a guess of the value.
		{route: "POST /v1/batch", body: kind.batch(`"value":"$VALUE"`), want: refuses},
		{route: "POST /v1/undo", query: "index=$INDEX", want: refuses},
		{route: "POST /v1/replace", body: replacement, want: spares},
		{route: "POST /v1/replace", query: "dry_run", body: replacement, want: omits},

		{route: "POST /v1/people/arrival", body: arrival, want: refusesAsUnknown, needsPostfix: true},
		{route: "POST /v1/people/name-change", body: nameChange, want: spares, needsPostfix: true},
		{route: "POST /v1/people/departure", body: departure, want: spares, needsPostfix: true},
	}
}

// keyBulkCases returns the requests for a token that is restricted to some domains.
func keyBulkCases() []bulkCase {
	const otherLine = "new@example.com kim@example.com\n"
	lines := byDomain.join("$KEY kim@example.com", "\n")
	rows := byDomain.join("$KEY,kim@example.com", "\n")
	domains := byDomain.array("$ITEM.example")
	arrival := `{"address":"new@example.com","aliases":` + byDomain.array("new@$ITEM.example") + `}`
	asStream := []string{"Accept", api.EntriesMediaType}
	briefly := []string{api.TimeoutHeader, "20ms"} // An endless stream sends what it has before it looks at the time.
	cases := []bulkCase{
		{route: "GET /v1/tables/{table}", header: []string{"Accept", "text/plain"}, want: omits},
		{route: "GET /v1/tables/{table}", header: []string{"Accept", "text/csv"}, want: omits},
		{route: "GET /v1/tables/{table}/entries", want: omits},
		{route: "GET /v1/tables/{table}/entries", header: asStream, want: omits},
		{route: "GET /v1/tables/{table}/entries", query: "annotated", header: asStream, want: omits},
		{route: "POST /v1/tables/{table}/entries", body: byDomain.array("$BASE64"), want: refuses},
		{route: "POST /v1/tables/{table}/diff", body: lines, want: refuses},
		{route: "POST /v1/tables/{table}/diff", body: otherLine, want: omits},
		{route: "GET /v1/tables/{table}/history", want: countsOthers, prepare: (*bulkSite).replaceAliases},
		{route: "GET /v1/tables/{table}/watch", query: "local&from=$BEFORE", header: briefly, want: omits},
		{route: "GET /v1/tables/{table}/steps", query: "local", header: briefly, want: omits},

		{route: "PUT /v1/tables/{table}", body: lines, want: refuses},
		{route: "PUT /v1/tables/{table}", query: "merge", body: lines, want: refuses},
		{route: "PUT /v1/tables/{table}", query: "format=csv", body: rows, want: refuses},
		{route: "PUT /v1/tables/{table}", query: "force", body: otherLine, want: spares},
		{route: "POST /v1/tables/{table}/restore", query: "index=$BEFORE", want: spares},
		{route: "POST /v1/tables/{table}/unban", body: `{"host":"mx1"}`, want: spares, prepare: (*bulkSite).banKeys},
		{route: "POST /v1/people/arrival", body: arrival, want: refuses, needsPostfix: true},

		{route: "POST /v1/tokens", body: `{"name":"new","domains":` + domains + `}`, want: refuses},
		{route: "PATCH /v1/tokens/{name}", body: `{"domains":` + domains + `}`, want: refuses},
	}
	return append(cases, commonBulkCases(byDomain)...)
}

// tableBulkCases returns the requests for a token that is restricted to some tables.
func tableBulkCases() []bulkCase {
	const replacement = `"old":"bob@example.com","new":"kim@example.com"`
	const line = "list@example.com kim@example.com\n"
	files := multipartFile("alpha-table", line, "beta-table", line, "gamma-table", line)
	asFiles := []string{"Content-Type", multipartType}
	parameters := byTable.join("table=$TABLE", "&")
	names := byTable.array("$TABLE")
	cases := []bulkCase{
		{route: "GET /v1/status", want: omits},
		{route: "GET /v1/relays", want: omits, needsPostfix: true},
		{route: "GET /v1/tables", want: omits},
		{route: "GET /v1/purposes", want: omits},
		{route: "GET /v1/find", query: "text=list&" + parameters, want: refuses},
		{route: "GET /v1/check", query: parameters, want: refuses},

		{route: "POST /v1/apply", query: "force", body: files, header: asFiles, want: refuses},
		// The reply lists the tables that have no file.
		{route: "POST /v1/apply", query: "force", body: multipartFile("aliases", line), header: asFiles, want: omits},
		{route: "POST /v1/replace", query: parameters, body: `{` + replacement + `}`, want: refuses},
		{route: "POST /v1/replace", body: `{` + replacement + `,"tables":` + names + `}`, want: refuses},

		{route: "POST /v1/tokens", body: `{"name":"new","tables":` + names + `}`, want: refuses},
		{route: "PATCH /v1/tokens/{name}", body: `{"tables":` + names + `}`, want: refuses},
	}
	return append(cases, commonBulkCases(byTable)...)
}

// singleItemRoutes are about at most one key, table or token. permissionMatrix covers them.
var singleItemRoutes = []string{
	"GET /v1/openapi.json",
	"GET /v1/members",
	"PATCH /v1/tables/{table}",
	"DELETE /v1/tables/{table}",
	"GET /v1/tables/{table}/entries/{key...}",
	"PUT /v1/tables/{table}/entries/{key...}",
	"PATCH /v1/tables/{table}/entries/{key...}",
	"DELETE /v1/tables/{table}/entries/{key...}",
	"POST /v1/tables/{table}/undo",
	"POST /v1/tables/{table}/ban",
	"DELETE /v1/tokens/{name}",
}

// TestBulkRights_CoversAllRoutes ensures that no route is added to openapi.json, or opened to tokens, without a decision in this file.
func TestBulkRights_CoversAllRoutes(t *testing.T) {
	t.Parallel()
	described, err := loadDescription()
	if err != nil {
		t.Fatal(err)
	}
	covered := slices.Clone(singleItemRoutes)
	for _, c := range slices.Concat(keyBulkCases(), tableBulkCases()) {
		covered = append(covered, c.route)
	}

	forTokens := slices.DeleteFunc(apiPatterns(), isOperatorOnly)
	for _, route := range slices.AppendSeq(forTokens, maps.Keys(described.operations)) {
		if !slices.Contains(covered, route) {
			t.Errorf("%s needs a bulkCase, or belongs in singleItemRoutes", route)
		}
	}
}

// TestBulkRights_EveryPosition ensures that a token neither reads nor changes a forbidden item, wherever that is among permitted ones.
func TestBulkRights_EveryPosition(t *testing.T) {
	t.Parallel()
	for _, c := range keyBulkCases() {
		t.Run("keys in "+c.route, func(t *testing.T) { checkEveryPosition(t, byDomain, c) })
	}
	for _, c := range tableBulkCases() {
		t.Run("tables in "+c.route, func(t *testing.T) { checkEveryPosition(t, byTable, c) })
	}
}

func checkEveryPosition(t *testing.T, kind itemKind, c bulkCase) {
	t.Parallel()
	site := newBulkSite(t, kind, c)
	for i, forbidden := range bulkItems {
		got := site.send(c, slices.Delete(slices.Clone(bulkItems), i, i+1))
		c.want(t, got)
		if strings.Contains(got.reply, privateMember(forbidden)) {
			t.Errorf("the reply reveals the value of %s: %+v", forbidden, got)
		}
		if len(got.changed) > 0 {
			site.reset(c)
		}
	}
	c.want(t, site.send(c, bulkItems))
}

// A bulkOutcome is what a request has returned and done.
type bulkOutcome struct {
	permitted  []string // the items of the token
	mentioned  []string // the items whose names are in the reply
	changed    []string // the items whose entries have changed
	hasWritten bool     // any table has changed, including that of the tokens
	status     int
	reply      string
}

func (o bulkOutcome) permitsAll() bool {
	return len(o.permitted) == len(bulkItems)
}

// send sends the request of a case with a new token for some items.
func (s *bulkSite) send(c bulkCase, permitted []string) bulkOutcome {
	uniqueName := fmt.Sprint("caller", s.node.FSM().State().Index)
	caller := s.admin.as(s.local, s.kind.token(uniqueName, permitted))
	method, path, _ := strings.Cut(c.route, " ")
	path = strings.NewReplacer("{table}", "aliases", "{name}", "clerk").Replace(path)
	query := strings.NewReplacer("$BEFORE", fmt.Sprint(s.before), "$INDEX", fmt.Sprint(s.index)).Replace(c.query)

	got := bulkOutcome{permitted: permitted}
	before := s.node.FSM().State()
	got.status, got.reply, _ = caller.do(method, path+"?"+query, c.body, c.header...)
	after := s.node.FSM().State()

	got.hasWritten = !slices.Equal(after.Tables(), before.Tables())
	for _, item := range bulkItems {
		if strings.Contains(got.reply, item) {
			got.mentioned = append(got.mentioned, item)
		}
		if s.valueIn(after, item) != s.valueIn(before, item) {
			got.changed = append(got.changed, item)
		}
	}
	return got
}

// refuses requires that one forbidden item stops the whole request.
func refuses(t *testing.T, got bulkOutcome) {
	refusesWith(t, got, http.StatusForbidden)
}

// refusesAsUnknown is refuses for a route that does not tell whether the item exists.
func refusesAsUnknown(t *testing.T, got bulkOutcome) {
	refusesWith(t, got, http.StatusUnprocessableEntity)
}

func refusesWith(t *testing.T, got bulkOutcome, status int) {
	if got.permitsAll() {
		if got.status != http.StatusOK {
			t.Errorf("want success with all rights, got %+v", got)
		}
		return
	}
	if got.status != status || got.hasWritten {
		t.Errorf("want the status %d and no change, got %+v", status, got)
	}
}

// omits requires a reply with exactly the permitted items.
func omits(t *testing.T, got bulkOutcome) {
	if got.status != http.StatusOK || !slices.Equal(got.mentioned, got.permitted) {
		t.Errorf("want a reply with exactly the permitted items, got %+v", got)
	}
}

// spares requires a change of exactly the permitted items.
func spares(t *testing.T, got bulkOutcome) {
	if got.status != http.StatusOK || !slices.Equal(got.changed, got.permitted) {
		t.Errorf("want a change of exactly the permitted items, got %+v", got)
	}
}

// countsOthers requires a number of entries that excludes the forbidden item.
func countsOthers(t *testing.T, got bulkOutcome) {
	count := fmt.Sprintf(`"entries":%d,`, len(got.permitted))
	if got.status != http.StatusOK || !strings.Contains(got.reply, count) {
		t.Errorf("want a reply with %s, got %+v", count, got)
	}
}

// conceals is for the trace of a message, which may name a forbidden list, and end there. No route may reveal that list's value, so it
// remains to show that a trace with all rights does reach each value.
func conceals(t *testing.T, got bulkOutcome) {
	if got.status != http.StatusOK {
		t.Errorf("want success, got %+v", got)
	}
	for _, item := range bulkItems {
		if got.permitsAll() && !strings.Contains(got.reply, privateMember(item)) {
			t.Errorf("want a reply with the value of %s, got %+v", item, got)
		}
	}
}
