package server

// A bulk route accepts or returns several keys, tables or changes, and must check the caller's rights for each of them.
//
// Every request in this file is about three items, named alpha, beta and gamma. It is sent with three tokens, each of which lacks the
// right to one item. So the forbidden item comes first, in the middle and last, both in the request and in sorted order. A fourth token
// has all three rights, and shows that the request itself is valid.

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/opstest"
	"postraft/ops/internal/postfix/mta"
	"postraft/ops/tables"
)

var bulkItems = []string{"alpha", "beta", "gamma"}

// An itemKind says what a token can lack. Its value is the suffix of the item's name.
type itemKind string

const (
	byDomain itemKind = ".example" // The entry of alpha is list@alpha.example in the table "aliases".
	byTable  itemKind = "-table"   // The entry of alpha is list-alpha@example.com in the table "alpha-table".
)

// entry returns the place of an item's entry.
func (k itemKind) entry(item string) (table, key string) {
	if k == byTable {
		return item + string(k), "list-" + item + "@example.com"
	}
	return "aliases", "list@" + item + string(k)
}

// token returns a token for some items, and for the rest of the site.
func (k itemKind) token(name string, items []string) api.Token {
	var rights []string
	for _, item := range items {
		rights = append(rights, item+string(k))
	}
	wanted := api.Token{Name: name, Write: true, Admin: true}
	if k == byTable {
		wanted.Tables = slices.Concat(rights, bulkSiteTables)
	} else {
		wanted.Domains = append(rights, "example.com")
	}
	return wanted
}

// A treatment is what a route must do about a forbidden item.
type treatment string

const (
	refuses  treatment = "refuses"  // The request fails, and nothing changes.
	omits    treatment = "omits"    // The reply has only the other items.
	conceals treatment = "conceals" // The reply lacks the item's value, and may lack what follows from that value.
	counts   treatment = "counts"   // The reply has the number of the other items.
	spares   treatment = "spares"   // Only the other items change.
)

// A bulkCase is a valid request about all items. Its texts may have placeholders; see bulkSite.expand.
type bulkCase struct {
	route  string   // the pattern; a {table} in it is "aliases"
	only   itemKind // empty if the case applies to both kinds
	query  string
	body   string
	header []string
	want   treatment

	refusal      int // the status with which the route refuses; 0 is 403
	needsPostfix bool
	prepare      func(*bulkSite) // completes the site; may be nil
}

func bulkReads() []bulkCase {
	briefly := []string{api.TimeoutHeader, "20ms"} // The streams have no end.
	asStream := []string{"Accept", api.EntriesMediaType}
	return []bulkCase{
		{route: "GET /v1/status", only: byTable, want: omits},
		{route: "GET /v1/relays", only: byTable, want: omits, needsPostfix: true},
		{route: "GET /v1/purposes", only: byTable, want: omits},
		{route: "GET /v1/tables", only: byTable, want: omits},
		{route: "GET /v1/tables/{table}", only: byDomain, header: []string{"Accept", "text/plain"}, want: omits},
		{route: "GET /v1/tables/{table}", only: byDomain, header: []string{"Accept", "text/csv"}, want: omits},
		{route: "GET /v1/tables/{table}/entries", only: byDomain, want: omits},
		{route: "GET /v1/tables/{table}/entries", only: byDomain, header: asStream, want: omits},
		{route: "GET /v1/tables/{table}/entries", only: byDomain, query: "annotated", header: asStream, want: omits},
		{route: "POST /v1/tables/{table}/entries", only: byDomain, body: `[<"$BASE64",>]`, want: refuses},
		{route: "POST /v1/tables/{table}/diff", only: byDomain, body: "<$KEY kim@example.com\n>", want: refuses},
		{route: "POST /v1/tables/{table}/diff", only: byDomain, body: "new@example.com kim@example.com\n", want: omits},
		{route: "GET /v1/tables/{table}/history", only: byDomain, want: counts, prepare: (*bulkSite).replaceAliases},
		{route: "GET /v1/tables/{table}/watch", only: byDomain, query: "local&from=$BEFORE", header: briefly, want: omits},
		{route: "GET /v1/tables/{table}/steps", only: byDomain, query: "local", header: briefly, want: omits},
		{route: "GET /v1/history", want: omits},
		{route: "GET /v1/find", query: "text=list", want: omits},
		{route: "GET /v1/find", only: byTable, query: "text=list&<table=$TABLE&>", want: refuses},
		{route: "GET /v1/check", want: omits, needsPostfix: true, prepare: (*bulkSite).breakLists},
		{route: "GET /v1/check", only: byTable, query: "<table=$TABLE&>", want: refuses},
		{route: "GET /v1/route", query: "address=all@example.com", want: conceals, needsPostfix: true, prepare: (*bulkSite).nestLists},
		{route: "GET /v1/tokens", want: omits, prepare: (*bulkSite).issueTokens},
	}
}

func bulkWrites() []bulkCase {
	const replacement = `"old":"bob@example.com","new":"kim@example.com"`
	const arrival = `"address":"new@example.com"`
	const departure = `"address":"bob@example.com","outcome":"moved","successor":"bob@elsewhere.test"`
	const line = "list@example.com kim@example.com\n"
	files := multipartFile("alpha-table", line, "beta-table", line, "gamma-table", line)
	return []bulkCase{
		{route: "PUT /v1/tables/{table}", only: byDomain, body: "<$KEY kim@example.com\n>", want: refuses},
		{route: "PUT /v1/tables/{table}", only: byDomain, query: "merge", body: "<$KEY kim@example.com\n>", want: refuses},
		{route: "PUT /v1/tables/{table}", only: byDomain, query: "format=csv", body: "<$KEY,kim@example.com\n>", want: refuses},
		{route: "PUT /v1/tables/{table}", only: byDomain, query: "force", body: line, want: spares},
		{route: "POST /v1/tables/{table}/restore", only: byDomain, query: "index=$BEFORE", want: spares},
		{route: "POST /v1/tables/{table}/unban", only: byDomain, body: `{"host":"mx1"}`, want: spares, prepare: (*bulkSite).banKeys},
		{route: "POST /v1/batch", body: `{"changes":[<{"table":"$TABLE","key":"$KEY","value":"kim@example.com"},>]}`, want: refuses},
		{route: "POST /v1/batch", query: "force", body: `{"changes":[<{"table":"$TABLE","key":"$KEY","delete":true},>]}`, want: refuses},
		// A change without an effect would still reveal the value.
		{route: "POST /v1/batch", body: `{"changes":[<{"table":"$TABLE","key":"$KEY","value":"$VALUE"},>]}`, want: refuses},
		{route: "POST /v1/undo", query: "index=$INDEX", want: refuses},
		{route: "POST /v1/apply", only: byTable, query: "force", body: files, header: []string{"Content-Type", multipartType}, want: refuses},
		{route: "POST /v1/apply", only: byTable, query: "force", body: multipartFile("aliases", line),
			header: []string{"Content-Type", multipartType}, want: omits},

		{route: "POST /v1/replace", body: "{" + replacement + "}", want: spares},
		{route: "POST /v1/replace", query: "dry_run", body: "{" + replacement + "}", want: omits},
		{route: "POST /v1/replace", only: byTable, query: "<table=$TABLE&>", body: "{" + replacement + "}", want: refuses},
		{route: "POST /v1/replace", only: byTable, body: "{" + replacement + `,"tables":[<"$TABLE",>]}`, want: refuses},

		{route: "POST /v1/people/arrival", body: "{" + arrival + `,"lists":[<"$KEY",>]}`, want: refuses, needsPostfix: true,
			refusal: http.StatusUnprocessableEntity},
		{route: "POST /v1/people/arrival", only: byDomain, body: "{" + arrival + `,"aliases":[<"new@$ITEM.example",>]}`,
			want: refuses, needsPostfix: true},
		{route: "POST /v1/people/name-change", body: `{"address":"bob@example.com","new_address":"rob@example.com"}`,
			want: spares, needsPostfix: true},
		{route: "POST /v1/people/departure", body: "{" + departure + "}", want: spares, needsPostfix: true},

		{route: "POST /v1/tokens", only: byTable, body: `{"name":"new","tables":[<"$TABLE",>]}`, want: refuses},
		{route: "POST /v1/tokens", only: byDomain, body: `{"name":"new","domains":[<"$ITEM.example",>]}`, want: refuses},
		{route: "PATCH /v1/tokens/{name}", only: byTable, body: `{"tables":[<"$TABLE",>]}`, want: refuses},
		{route: "PATCH /v1/tokens/{name}", only: byDomain, body: `{"domains":[<"$ITEM.example",>]}`, want: refuses},
	}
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
	for _, c := range slices.Concat(bulkReads(), bulkWrites()) {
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
	for _, c := range slices.Concat(bulkReads(), bulkWrites()) {
		for name, kind := range map[string]itemKind{"key": byDomain, "table": byTable} {
			if c.only != "" && c.only != kind {
				continue
			}
			t.Run(fmt.Sprintf("%s %s a %s", c.route, c.want, name), func(t *testing.T) {
				t.Parallel()
				site := newBulkSite(t, kind, c)
				for i := range bulkItems {
					site.check(c, slices.Delete(slices.Clone(bulkItems), i, i+1))
					if c.want == spares {
						site.reset(c)
					}
				}
				site.check(c, bulkItems)
			})
		}
	}
}

// bulkSiteTables are the tables of a bulkSite that every token may use.
var bulkSiteTables = []string{"aliases", "domains", "recipients", "transport", "access", "clients", "headers"}

// A bulkSite is a relay on which each item is a mailing list that includes bob@example.com.
type bulkSite struct {
	t      *testing.T
	kind   itemKind
	node   tables.Node
	local  *localClient
	admin  *remote
	before uint64 // the index before the change that has added Bob to all lists
	index  uint64 // the index of that change
}

func newBulkSite(t *testing.T, kind itemKind, c bulkCase) *bulkSite {
	s := &bulkSite{t: t, kind: kind}
	host := &mta.Host{}
	if c.needsPostfix {
		mainCF := opstest.SiteMainCF
		if kind == byTable {
			mainCF = strings.Replace(mainCF, "proxy:raft:aliases", s.expand("proxy:raft:aliases <proxy:raft:$TABLE >"), 1)
		}
		host.Configure(mta.Settings{ConfigDir: opstest.PostfixConfig(t, mainCF, opstest.SiteMasterCF)})
	}
	s.node = opstest.NewNode(t, nil)
	s.local, s.admin = serveRemote(t, s.node, func(opts *serverOptions) { opts.Postfix = host })
	s.admin.token = token(t, s.local, api.Token{Name: "admin", Write: true})
	token(t, s.local, kind.token("clerk", nil))
	for _, name := range bulkSiteTables {
		opstest.Import(t, s.node, name, opstest.Pairs())
	}
	s.reset(c)
	return s
}

// reset gives the tables the content and the last change that a case expects.
func (s *bulkSite) reset(c bulkCase) {
	opstest.Import(s.t, s.node, "aliases", opstest.Pairs())
	domains := opstest.Pairs("alpha.example", "OK", "beta.example", "OK", "example.com", "OK", "gamma.example", "OK")
	if s.kind == byTable {
		domains = opstest.Pairs("example.com", "OK")
		for _, item := range bulkItems {
			opstest.Import(s.t, s.node, item+string(byTable), opstest.Pairs())
		}
	}
	opstest.Import(s.t, s.node, "domains", domains)
	opstest.Import(s.t, s.node, "recipients", opstest.Pairs("bob@example.com", "OK", "kim@example.com", "OK"))

	s.setLists("$ITEM@private.test")
	s.before = s.node.FSM().State().Index
	s.setLists("$VALUE")
	s.index = s.node.FSM().State().Index
	if c.prepare != nil {
		c.prepare(s)
	}
}

// setLists gives all lists a value, as one change.
func (s *bulkSite) setLists(value string) {
	batch := s.expand(`{"changes":[<{"table":"$TABLE","key":"$KEY","value":"` + value + `"},>]}`)
	s.admin.wants(http.StatusOK, "", "POST", "/v1/batch?force", batch)
}

// breakLists gives each list a member that does not exist.
func (s *bulkSite) breakLists() {
	s.setLists("missing-$ITEM@example.com")
}

// nestLists makes all lists members of all@example.com.
func (s *bulkSite) nestLists() {
	s.admin.put("aliases", "all@example.com", s.expand("<$KEY,>"))
}

// replaceAliases turns the table with the lists into a previous version.
func (s *bulkSite) replaceAliases() {
	opstest.Import(s.t, s.node, "aliases", opstest.Pairs())
}

// banKeys gives each key a temporary value on behalf of the host mx1.
func (s *bulkSite) banKeys() {
	const ban = `{"jail":"postfix","host":"mx1","value":"REJECT","duration":"1h"}`
	for _, item := range bulkItems {
		s.admin.wants(http.StatusOK, "", "POST", s.fillIn("/v1/tables/$TABLE/ban?key=$KEY", item), ban)
	}
}

// issueTokens creates one token for each item.
func (s *bulkSite) issueTokens() {
	for _, item := range bulkItems {
		token(s.t, s.local, s.kind.token(item, []string{item}))
	}
}

// fillIn replaces the placeholders for one item.
func (s *bulkSite) fillIn(text, item string) string {
	table, key := s.kind.entry(item)
	return strings.NewReplacer(
		"$ITEM", item,
		"$TABLE", table,
		"$KEY", key,
		"$BASE64", base64.StdEncoding.EncodeToString([]byte(key)),
		"$VALUE", "bob@example.com, "+item+"@private.test",
	).Replace(text)
}

// expand replaces $BEFORE and $INDEX, and repeats a part in angle brackets for each item. The last character of that part separates the
// repetitions, so "[<$ITEM,>]" becomes "[alpha,beta,gamma]".
func (s *bulkSite) expand(text string) string {
	text = strings.NewReplacer("$BEFORE", fmt.Sprint(s.before), "$INDEX", fmt.Sprint(s.index)).Replace(text)
	expanded, rest, hasList := strings.Cut(text, "<")
	if !hasList {
		return text
	}
	element, end, _ := strings.Cut(rest, ">")
	for _, item := range bulkItems {
		expanded += s.fillIn(element, item)
	}
	return expanded[:len(expanded)-1] + end
}

// send sends the request of a case.
func (s *bulkSite) send(caller *remote, c bulkCase) (status int, reply string) {
	method, path, _ := strings.Cut(c.route, " ")
	path = strings.NewReplacer("{table}", "aliases", "{name}", "clerk").Replace(path)
	status, reply, _ = caller.do(method, path+"?"+s.expand(c.query), s.expand(c.body), c.header...)
	return status, reply
}

// check sends the request of a case with a token for some items.
func (s *bulkSite) check(c bulkCase, permitted []string) {
	caller := s.admin.as(s.local, s.kind.token(fmt.Sprint("caller", s.node.FSM().State().Index), permitted))
	before := s.node.FSM().State()
	status, reply := s.send(caller, c)
	after := s.node.FSM().State()

	wantStatus := http.StatusOK
	if c.want == refuses && len(permitted) < len(bulkItems) {
		wantStatus = cmp.Or(c.refusal, http.StatusForbidden)
		if !slices.Equal(after.Tables(), before.Tables()) {
			s.t.Errorf("a token for %v has changed a table", permitted)
		}
	}
	if status != wantStatus {
		s.t.Fatalf("a token for %v gets the status %d, want %d: %s", permitted, status, wantStatus, reply)
	}
	if c.want == counts && !strings.Contains(reply, fmt.Sprintf(`"entries":%d,`, len(permitted))) {
		s.t.Errorf("a token for %v gets another number of entries: %s", permitted, reply)
	}

	for _, item := range bulkItems {
		isPermitted := slices.Contains(permitted, item)
		showsValue := strings.Contains(reply, item+"@private.test")
		if showsValue && !isPermitted {
			s.t.Errorf("a token for %v learns the value of %s: %q", permitted, item, reply)
		}
		if c.want == conceals && len(permitted) == len(bulkItems) && !showsValue {
			s.t.Errorf("even a token for all items does not learn the value of %s: %q", item, reply)
		}
		isShown := strings.Contains(reply, item)
		if c.want == omits && isShown != isPermitted {
			s.t.Errorf("a token for %v sees %s: %t; the reply is %q", permitted, item, isShown, reply)
		}
		hasChanged := s.valueIn(after, item) != s.valueIn(before, item)
		if c.want == spares && hasChanged != isPermitted {
			s.t.Errorf("a token for %v changes %s: %t; the reply is %q", permitted, item, hasChanged, reply)
		}
	}
}

// valueIn returns the value of an item's entry, or "" if there is none.
func (s *bulkSite) valueIn(state *fsm.State, item string) string {
	table, key := s.kind.entry(item)
	value, _, err := state.Lookup(table, []byte(key))
	if err != nil {
		s.t.Fatal(err)
	}
	return string(value)
}
