package server

import (
	"bytes"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/console"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// matrixCallers are the columns of the permission matrix. Every request is about the key a@my.org, in the table "m" of senders
// or in the table "virtual" of aliases.
var matrixCallers = []struct {
	name  string
	token *api.Token // nil for a client without a token
}{
	{"none", nil},
	{"expired", &api.Token{Write: true, Admin: true, Expires: time.Unix(1e9, 0)}},
	{"reader", &api.Token{}},
	{"writer", &api.Token{Write: true}},
	{"admin-reader", &api.Token{Admin: true}},
	{"admin-writer", &api.Token{Admin: true, Write: true}},
	{"table-reader", &api.Token{Tables: []string{"m", "virtual"}}},
	{"table-writer", &api.Token{Tables: []string{"m", "virtual"}, Write: true}},
	{"other-table", &api.Token{Tables: []string{"t"}, Write: true}},
	{"domain-reader", &api.Token{Domains: []string{"my.org"}}},
	{"domain-writer", &api.Token{Domains: []string{"my.org"}, Write: true}},
	{"other-domain", &api.Token{Domains: []string{"other.org"}, Write: true}},
}

// The rows of the matrix share these sets of statuses. Each has one status for each of matrixCallers:
//
//	none expired, all: r w, admin: r w, table: r w other, domain: r w other
const (
	apiAnyToken   = "401 401  200 200  200 200  200 200 200  200 200 200"
	apiReadTable  = "401 401  200 200  200 200  200 200 403  200 200 200"
	apiReadKey    = "401 401  200 200  200 200  200 200 403  200 200 403"
	apiWriteTable = "401 401  403 200  403 200  403 200 403  403 200 200"
	apiWriteKey   = "401 401  403 200  403 200  403 200 403  403 200 403"
	apiAdmin      = "401 401  403 403  200 200  403 403 403  403 403 403"
	apiOperator   = "401 401  403 403  403 403  403 403 403  403 403 403"

	pagePublic     = "200 200  200 200  200 200  200 200 200  200 200 200"
	pageAnyToken   = "303 303  200 200  200 200  200 200 200  200 200 200"
	pageReadTable  = "303 303  200 200  200 200  200 200 403  200 200 200"
	pageReadKey    = "303 303  200 200  200 200  200 200 403  200 200 403"
	pageWriteTable = "303 303  403 200  403 200  403 200 403  403 200 200"
	pageAdmin      = "303 303  403 403  200 200  403 403 403  403 403 403"
	pageWriter     = "303 303  403 200  403 200  403 200 200  403 200 200"
	formPreviewKey = "403 403  403 200  403 200  403 200 403  403 200 403"
	formWriteKey   = "403 403  403 303  403 303  403 303 403  403 303 403"
	formAdmin      = "403 403  403 403  200 200  403 403 403  403 403 403"
)

// A matrixRow is a valid request for one route, with the status that each caller must get. The target and the body may have
// placeholders; see matrix.expand.
type matrixRow struct {
	target   string
	body     string
	statuses string
}

var permissionMatrix = map[string]matrixRow{
	"GET /v1/openapi.json": {"/v1/openapi.json", "", apiAnyToken},
	"GET /v1/status":       {"/v1/status", "", apiAnyToken},
	"GET /v1/purposes":     {"/v1/purposes", "", apiAnyToken},
	"GET /v1/relays":       {"/v1/relays", "", apiAnyToken},
	"GET /v1/members":      {"/v1/members", "", apiAnyToken},
	"GET /v1/tables":       {"/v1/tables", "", apiAnyToken},
	"GET /v1/history":      {"/v1/history?table=m&key=a@my.org", "", apiReadKey},
	"GET /v1/check":        {"/v1/check?table=m", "", apiReadTable},
	"GET /v1/find":         {"/v1/find?text=a&table=m", "", apiReadTable},
	"GET /v1/route":        {"/v1/route?address=a@my.org", "", "401 401  200 200  200 200  200 200 200  200 200 403"},

	"GET /v1/tables/{table}":                  {"/v1/tables/m", "", apiReadTable},
	"GET /v1/tables/{table}/entries":          {"/v1/tables/m/entries", "", apiReadTable},
	"GET /v1/tables/{table}/watch":            {"/v1/tables/m/watch", "", apiReadTable},
	"GET /v1/tables/{table}/steps":            {"/v1/tables/m/steps", "", apiReadTable},
	"GET /v1/tables/{table}/history":          {"/v1/tables/m/history?key=a@my.org", "", apiReadKey},
	"GET /v1/tables/{table}/entries/{key...}": {"/v1/tables/m/entries/a@my.org", "", apiReadKey},
	"POST /v1/tables/{table}/entries":         {"/v1/tables/m/entries", `["YUBteS5vcmc="]`, apiReadKey},
	"POST /v1/tables/{table}/diff":            {"/v1/tables/m/diff", "$STREAM", apiReadKey},

	"PUT /v1/tables/{table}/entries/{key...}":    {"/v1/tables/m/entries/a@my.org", `{"value":"REJECT new"}`, apiWriteKey},
	"DELETE /v1/tables/{table}/entries/{key...}": {"/v1/tables/m/entries/a@my.org", "", apiWriteKey},
	"PUT /v1/tables/{table}":                     {"/v1/tables/m?merge", "a@my.org REJECT new\n", apiWriteKey},
	"POST /v1/tables/{table}/undo":               {"/v1/tables/m/undo?key=a@my.org", "", apiWriteKey},
	"POST /v1/tables/{table}/restore":            {"/v1/tables/m/restore?index=$BEFORE", "", apiWriteTable},
	"POST /v1/undo":                              {"/v1/undo?index=$INDEX", "", apiWriteKey},
	"POST /v1/batch":                             {"/v1/batch", batchOf(`"table":"m","key":"a@my.org","delete":true`), apiWriteKey},
	"POST /v1/replace":                           {"/v1/replace?table=m", `{"old":"x@y.org","new":"z@y.org"}`, apiWriteTable},

	"PATCH /v1/tables/{table}/entries/{key...}": {"/v1/tables/virtual/entries/a@my.org", `{"add":["c@y.org"]}`, apiWriteKey},

	"PATCH /v1/tables/{table}":  {"/v1/tables/m", `{"max_removal_percent":10}`, apiOperator},
	"DELETE /v1/tables/{table}": {"/v1/tables/m", "", apiOperator},

	"POST /v1/apply": {"/v1/apply?force", multipartFile("m", "a@my.org REJECT new\n"), "401 401  403 200  403 200  403 200 403  403 403 403"},

	"POST /v1/tables/{table}/ban": {"/v1/tables/m/ban?key=a@my.org", `{"jail":"j","host":"h","value":"REJECT","duration":"1h"}`,
		apiWriteKey},
	"POST /v1/tables/{table}/unban": {"/v1/tables/m/unban?key=a@my.org", `{"host":"h"}`, apiWriteKey},

	"GET /v1/tokens":           {"/v1/tokens", "", apiAdmin},
	"POST /v1/tokens":          {"/v1/tokens", `{"name":"made-by-$CALLER"}`, apiAdmin},
	"PATCH /v1/tokens/{name}":  {"/v1/tokens/reader", `{"write":false}`, apiAdmin},
	"DELETE /v1/tokens/{name}": {"/v1/tokens/$VICTIM", "", apiAdmin},

	"GET /v1/tables/{table}/uses": {"/v1/tables/m/uses", "", apiOperator},
	"POST /v1/commands":           {"/v1/commands", string(fsm.EncodeCommand(&fsm.Command{Body: &fsm.Drop{Table: "m"}})), apiOperator},
	"POST /v1/join":               {"/v1/join", "", apiOperator},
	"POST /v1/leave":              {"/v1/leave", "", apiOperator},
	"DELETE /v1/members/{name}":   {"/v1/members/n2", "", apiOperator},
	"POST /v1/leader":             {"/v1/leader", "", apiOperator},
	"POST /v1/keyring":            {"/v1/keyring?do=list", "", apiOperator},
	"GET /v1/sources":             {"/v1/sources", "", apiOperator},
	"DELETE /v1/sources/{table}":  {"/v1/sources/m", "", apiOperator},
	"POST /v1/sources/{table}":    {"/v1/sources/m", "", apiOperator},
	"POST /v1/adopted":            {"/v1/adopted", "[]", apiOperator},
	"POST /v1/adopted/merge":      {"/v1/adopted/merge", "{}", apiOperator},
	"POST /v1/adopted/access":     {"/v1/adopted/access", "[]", apiOperator},
	"GET /v1/configuration":       {"/v1/configuration", "", apiOperator},
	"POST /v1/imports":            {"/v1/imports", "", apiOperator},
	"POST /v1/reload":             {"/v1/reload", "", apiOperator},
	"GET /v1/snapshot":            {"/v1/snapshot", "", apiOperator},
	"POST /v1/snapshot/diff":      {"/v1/snapshot/diff", "", apiOperator},
	"PUT /v1/snapshot":            {"/v1/snapshot", "", apiOperator},

	"GET /style.css": {"/style.css", "", pagePublic},
	"GET /login":     {"/login", "", pagePublic},
	"POST /login":    {"/login", "token=$SECRET", "403 403  303 303  303 303  303 303 303  303 303 303"},
	"POST /logout":   {"/logout", "", "303 303  303 303  303 303  303 303 303  303 303 303"},

	"GET /{$}":     {"/", "", pageAnyToken},
	"GET /search":  {"/search?q=a", "", pageAnyToken},
	"GET /changes": {"/changes", "", pageAnyToken},
	"GET /relays":  {"/relays", "", pageAnyToken},
	"GET /tables":  {"/tables", "", pageAnyToken},
	"GET /replace": {"/replace?old=x@y.org", "", pageAnyToken},
	"GET /change":  {"/change?index=$INDEX", "", "303 303  200 200  200 200  200 200 404  200 200 404"},

	"GET /problems":         {"/problems", "", pageAnyToken},
	"GET /changes/download": {"/changes/download", "", pageAnyToken},

	"GET /person":     {"/person?address=a@my.org", "", pageAnyToken},
	"GET /departure":  {"/departure?address=a@my.org", "", pageWriter},
	"POST /departure": {"/departure", "address=a@my.org&outcome=reject", "403 403  403 200  403 200  403 200 404  403 200 404"},

	"GET /persons":        {"/persons", "", pageAnyToken},
	"POST /person/lists":  {"/person/lists", "address=new@y.org&list=a@my.org&preview=", "403 403  403 200  403 200  403 200 422  403 200 422"},
	"GET /domains/alias":  {"/domains/alias?name=my.org", "", pageWriter},
	"POST /domains/alias": {"/domains/alias?name=my.org", "target=example.org", "403 403  403 200  403 200  403 200 409  403 403 403"},

	"GET /arrival":      {"/arrival", "", pageWriter},
	"GET /name-change":  {"/name-change?address=a@my.org", "", pageWriter},
	"POST /arrival":     {"/arrival", "address=new@my.org&to=c@y.org", "403 403  403 200  403 200  403 200 409  403 200 403"},
	"POST /name-change": {"/name-change", "address=a@my.org&new_address=new@my.org", "403 403  403 200  403 200  403 200 409  403 200 403"},

	"POST /v1/people/arrival": {"/v1/people/arrival", `{"address":"new@my.org","deliver_to":"c@y.org"}`,
		"401 401  403 200  403 200  403 200 409  403 200 403"},
	"POST /v1/people/name-change": {"/v1/people/name-change", `{"address":"a@my.org","new_address":"new@my.org"}`,
		"401 401  403 200  403 200  403 200 409  403 200 403"},
	"POST /v1/people/departure": {"/v1/people/departure", `{"address":"a@my.org","outcome":"reject"}`,
		"401 401  403 200  403 200  403 200 404  403 200 404"},

	"GET /domains":         {"/domains", "", pageAnyToken},
	"GET /domain":          {"/domain?name=my.org", "", "303 303  200 200  200 200  200 200 404  200 200 404"},
	"GET /domains/new":     {"/domains/new", "", pageWriter},
	"GET /domains/remove":  {"/domains/remove?name=my.org", "", "303 303  403 200  403 200  403 200 404  403 200 404"},
	"POST /domains/remove": {"/domains/remove?name=my.org", "", "403 403  403 200  403 200  403 200 404  403 200 404"},
	"POST /domains/new": {"/domains/new", "name=new.org&class=virtual_alias_domains",
		"403 403  403 200  403 200  403 200 422  403 403 403"},

	"GET /tables/{table}":          {"/tables/m", "", pageReadTable},
	"GET /tables/{table}/download": {"/tables/m/download", "", pageReadTable},
	"GET /tables/{table}/entry":    {"/tables/m/entry?key=a@my.org", "", pageReadKey},
	"GET /tables/{table}/new":      {"/tables/m/new", "", pageWriteTable},
	"GET /tables/{table}/block":    {"/tables/m/block", "", pageWriteTable},
	"GET /tables/{table}/import":   {"/tables/m/import", "", pageWriteTable},

	"GET /tables/{table}/forward":  {"/tables/virtual/forward", "", pageWriteTable},
	"POST /tables/{table}/forward": {"/tables/virtual/forward", "address=a@my.org&to=x@y.org&until=7d", formWriteKey},
	"GET /tables/{table}/rename":   {"/tables/m/rename?key=a@my.org", "", "303 303  403 200  403 200  403 200 403  403 200 403"},
	"POST /tables/{table}/rename":  {"/tables/m/rename?key=a@my.org", "to=new@my.org", formPreviewKey},
	"POST /tables/{table}/delete":  {"/tables/m/delete", "selected=YUBteS5vcmc", formPreviewKey},

	"POST /tables/{table}/entry":  {"/tables/m/entry", "key=new@my.org&value=REJECT", formWriteKey},
	"POST /tables/{table}/block":  {"/tables/m/block", "sender=new@my.org", formWriteKey},
	"POST /tables/{table}/undo":   {"/tables/m/undo?key=a@my.org", "", formWriteKey},
	"POST /tables/{table}/import": {"/tables/m/import", "text=a@my.org+REJECT+new&seen=$DIGEST", formWriteKey},
	"POST /undo":                  {"/undo?index=$INDEX", "", formWriteKey},
	"POST /replace":               {"/replace", "old=x@y.org&seen=$NOCHANGES", "403 403  403 303  403 303  403 303 303  403 303 303"},

	"GET /people":         {"/people", "", pageAdmin},
	"GET /people/edit":    {"/people/edit?name=reader", "", pageAdmin},
	"POST /people/edit":   {"/people/edit?name=reader", "", "403 403  403 403  303 303  403 403 403  403 403 403"},
	"GET /people/revoke":  {"/people/revoke?name=reader", "", pageAdmin},
	"POST /people":        {"/people", "name=page-by-$CALLER", formAdmin},
	"POST /people/revoke": {"/people/revoke?name=$VICTIM", "", formAdmin},
}

// isOperatorOnly reports whether no token may use a route.
func isOperatorOnly(pattern string) bool {
	return permissionMatrix[pattern].statuses == apiOperator
}

// TestPermissions_AllRoutesListed ensures that the matrix has a row for every endpoint and page, and no other.
func TestPermissions_AllRoutesListed(t *testing.T) {
	served := slices.Concat(apiPatterns(), console.Patterns())
	for _, pattern := range served {
		if _, listed := permissionMatrix[pattern]; !listed {
			t.Errorf("the permission matrix lacks %s", pattern)
		}
	}
	for pattern := range permissionMatrix {
		if !slices.Contains(served, pattern) {
			t.Errorf("the permission matrix has %s, which is not served", pattern)
		}
	}
}

// TestPermissions_Matrix sends every request as every kind of caller, and ensures the exact status. A request that is not
// accepted must not change any table.
func TestPermissions_Matrix(t *testing.T) {
	t.Parallel()
	newMatrix(t).checkStatuses()
}

// TestPermissions_MatrixBehindProxy ensures that a person whom the proxy names has exactly the rights of the token. The client
// without a token names an administrator, but lacks the secret of the proxy.
func TestPermissions_MatrixBehindProxy(t *testing.T) {
	t.Parallel()
	m := newMatrix(t)
	m.isProxied = true
	m.checkStatuses()
}

func (m *matrix) checkStatuses() {
	t := m.t
	for _, pattern := range slices.Sorted(maps.Keys(permissionMatrix)) {
		row := permissionMatrix[pattern]
		statuses := strings.Fields(row.statuses)
		if len(statuses) != len(matrixCallers) {
			t.Fatalf("%s has %d statuses for %d callers", pattern, len(statuses), len(matrixCallers))
		}
		method, _, _ := strings.Cut(pattern, " ")
		if m.isProxied && row.statuses != pagePublic && pattern != "POST /logout" {
			statuses[1] = "403" // The login form would not help a person whose token has expired.
		}
		for i, caller := range matrixCallers {
			status, reply, changed := m.send(caller.name, method, row)
			if strconv.Itoa(status) != statuses[i] {
				t.Errorf("%s as %s: status %d, want %s: %.300s", pattern, caller.name, status, statuses[i], reply)
			}
			if changed && (status >= 400 || method == "GET") {
				t.Errorf("%s as %s: status %d, but a table has changed", pattern, caller.name, status)
			}
		}
	}
}

// TestDryRun_ChangesNothing sends every request with dry_run, and ensures that each is either a preview or rejected.
func TestDryRun_ChangesNothing(t *testing.T) {
	t.Parallel()
	m := newMatrix(t)
	rejected := []string{"POST /v1/tokens", "PATCH /v1/tokens/{name}", "DELETE /v1/tokens/{name}"}
	for pattern, row := range permissionMatrix {
		method, path, _ := strings.Cut(pattern, " ")
		if method == "GET" || isOperatorOnly(pattern) || path == "/logout" {
			continue
		}
		row.target = withDryRun(row.target)
		status, reply, changed := m.send("admin-writer", method, row)
		want := 400
		if strings.HasPrefix(path, "/v1/") && !slices.Contains(rejected, pattern) {
			want = 200
		}
		if changed || status != want && path != "/login" {
			t.Errorf("%s: status %d, want %d; changed: %v: %.200s", pattern, status, want, changed, reply)
		}
	}

	for _, request := range []string{
		"POST /v1/join?address=127.0.0.1:1", "POST /v1/leave", "DELETE /v1/members/n2", "POST /v1/leader", "POST /v1/keyring?do=reload",
		"POST /v1/adopted",
	} {
		method, target, _ := strings.Cut(request, " ")
		m.local.raw(t).wants(400, "does not support dry_run", method, withDryRun(target), "{}")
	}
}

func withDryRun(target string) string {
	if strings.Contains(target, "?") {
		return target + "&dry_run=true"
	}
	return target + "?dry_run=true"
}

// TestPermissions_InvalidTokens ensures that a wrong or revoked token counts as none. Each such request takes a second, so
// they are sent together.
func TestPermissions_InvalidTokens(t *testing.T) {
	t.Parallel()
	local, r := serveRemote(t, opstest.NewNode(t, nil), nil)
	valid := token(t, local, api.Token{Name: "valid", Write: true, Admin: true})
	revoked := token(t, local, api.Token{Name: "revoked", Write: true, Admin: true})
	sessions := map[string]string{valid + "x": r.logIn(valid) + "x", revoked: r.logIn(revoked)}
	if err := local.RevokeToken(t.Context(), "revoked"); err != nil {
		t.Fatal(err)
	}

	var requests sync.WaitGroup
	limitCh := make(chan struct{}, 48)
	for pattern, row := range permissionMatrix {
		for secret, session := range sessions {
			requests.Go(func() {
				limitCh <- struct{}{}
				defer func() { <-limitCh }()
				method, _, _ := strings.Cut(pattern, " ")
				header := form(session)
				if strings.HasPrefix(row.target, "/v1/") {
					header = []string{"Authorization", "Bearer " + secret}
				}
				// A node that is too busy to catch up within seconds asks the client to repeat the request.
				status := http.StatusServiceUnavailable
				for attempt := 0; status == http.StatusServiceUnavailable && attempt < 10; attempt++ {
					status, _, _ = r.do(method, row.target, strings.ReplaceAll(row.body, "$SECRET", secret), header...)
				}
				if want := strings.Fields(row.statuses)[0]; strconv.Itoa(status) != want {
					t.Errorf("%s with an invalid token: status %d, want %s", pattern, status, want)
				}
			})
		}
	}
	requests.Wait()
	r.http.CloseIdleConnections()
}

// A matrix is a relay with a token for each of matrixCallers.
type matrix struct {
	t        *testing.T
	node     tables.Node
	local    *localClient
	remote   *remote
	secrets  map[string]string // by the name of the caller
	sessions map[string]string // likewise, for the callers who can log in

	// The last change of the table has rewritten a@my.org at index. Before that, the table had the version before.
	before, index uint64
	victims       int

	isProxied bool // the callers are named by a proxy, and send neither a token nor a session
}

func newMatrix(t *testing.T) *matrix {
	return newMatrixWith(t, "", func(*serverOptions) {})
}

// newMatrixWith returns a relay that has more lines in main.cf, and more options.
func newMatrixWith(t *testing.T, mainCF string, configure func(*serverOptions)) *matrix {
	node, edit, writeMainCF := newRelay(t)
	writeMainCF("smtpd_sender_restrictions = check_sender_access proxy:raft:m\nvirtual_alias_domains = my.org $virtual_alias_maps\n"+mainCF, "")
	m := &matrix{t: t, node: node, secrets: map[string]string{}, sessions: map[string]string{}}
	m.local, m.remote = serveRemote(t, node, func(opts *serverOptions) {
		edit(opts)
		opts.Proxy = newProxyLogin(t)
		configure(opts)
	})
	for _, caller := range matrixCallers {
		if caller.token != nil {
			m.addCaller(caller.name, *caller.token)
		}
	}
	m.reset()
	return m
}

func (m *matrix) addCaller(name string, wanted api.Token) {
	wanted.Name = name
	m.secrets[name] = token(m.t, m.local, wanted)
	if wanted.Expires.IsZero() {
		m.sessions[name] = m.remote.logIn(m.secrets[name])
	}
}

// sessionFor returns the session with which a caller sends the request of a row. A logout gets one of its own, because it ends that.
func (m *matrix) sessionFor(caller string, row matrixRow) string {
	if row.target != "/logout" || m.sessions[caller] == "" {
		return m.sessions[caller]
	}
	for {
		if session := m.remote.logIn(m.secrets[caller]); session != m.sessions[caller] {
			return session
		}
	}
}

// reset gives the tables the content and the last change that the rows expect.
func (m *matrix) reset() {
	opstest.Import(m.t, m.node, "virtual", opstest.Pairs("a@my.org", "a@y.org"))
	opstest.Execute(m.t, m.node, &tables.WriteEntry{Table: "virtual", Key: []byte("a@my.org"), Value: []byte("b@y.org, c@y.org")})
	opstest.Import(m.t, m.node, "m", opstest.Pairs("a@my.org", "REJECT old", "b@other.org", "REJECT"))
	m.before = m.node.FSM().State().Index
	m.index = opstest.Execute(m.t, m.node, &tables.WriteEntry{Table: "m", Key: []byte("a@my.org"), Value: []byte("REJECT")}).Index
}

// send sends the request of a row, and reports whether any table has changed.
func (m *matrix) send(caller, method string, row matrixRow) (status int, reply string, changed bool) {
	header := []string{"Authorization", "Bearer " + m.secrets[caller]}
	if !strings.HasPrefix(row.target, "/v1/") {
		header = form(m.sessionFor(caller, row))
	}
	if m.isProxied {
		header = asPerson(caller, "Content-Type", "application/x-www-form-urlencoded")
		if caller == "none" {
			header = form("", userHeader, "admin-writer")
		}
	}
	if strings.HasPrefix(row.body, "--"+partBoundary) {
		header = append(header, "Content-Type", multipartType)
	}
	target, body := m.expand(caller, row.target), m.expand(caller, row.body)
	if strings.HasSuffix(target, "/watch") || strings.HasSuffix(target, "/steps") {
		// A stream runs until its timeout, which must not already expire in the wait for a barrier.
		header = append(header, api.TimeoutHeader, "20ms")
		target += "?local"
	}

	before := fmt.Sprint(m.node.FSM().State().Tables())
	status, reply, _ = m.remote.do(method, target, body, header...)
	changed = fmt.Sprint(m.node.FSM().State().Tables()) != before
	if changed {
		m.reset()
	}
	return status, reply, changed
}

// expand replaces the placeholders in a part of a request.
func (m *matrix) expand(caller, text string) string {
	return regexp.MustCompile(`\$[A-Z]+`).ReplaceAllStringFunc(text, func(placeholder string) string {
		switch placeholder {
		case "$CALLER":
			return caller
		case "$SECRET":
			return m.secrets[caller]
		case "$INDEX":
			return fmt.Sprint(m.index)
		case "$BEFORE":
			return fmt.Sprint(m.before)
		case "$NOCHANGES": // the digest of a replacement that finds nothing
			return string(fsm.IfValue([]byte{}))
		case "$DIGEST": // of the preview of the import
			_, preview, _ := m.remote.do("POST", "/tables/m/import", "text=a@my.org+REJECT+new", form(m.sessions["writer"])...)
			return fieldOf(preview, "seen")
		case "$STREAM":
			var stream bytes.Buffer
			fsm.WriteChanges(&stream, fsm.Additions(opstest.Pairs("a@my.org", "OK")))
			return stream.String()
		case "$VICTIM": // a token that every admin may revoke
			m.victims++
			name := fmt.Sprint("victim", m.victims)
			opstest.Execute(m.t, m.node, &tables.WriteEntry{Table: dict.TokenTable, Key: []byte(name), Value: []byte("{}")})
			return name
		}
		m.t.Fatalf("unknown placeholder %s", placeholder)
		return ""
	})
}
