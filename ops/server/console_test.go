package server

import (
	"fmt"
	"html"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/console"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// send sends a form with these names and values, and ensures that the reply has a status and a text. It follows a redirect.
func (r *remote) send(status int, text, path string, fields ...string) (page string) {
	r.t.Helper()
	values := url.Values{}
	for i := 0; i < len(fields); i += 2 {
		values.Add(fields[i], fields[i+1])
	}
	got, page, header := r.do("POST", path, values.Encode(), form("")...)
	if got == 303 {
		_, page, _ = r.do("GET", resolve(r.t, path, header.Get("Location")), "")
	}
	_, page, _ = strings.Cut(page, "<main")
	if got != status || !strings.Contains(html.UnescapeString(page), text) || shellWords.MatchString(page) {
		r.t.Errorf("POST %s %.80q: %d, want %d with %q and no advice for a shell: %.3000s", path, fields, got, status, text, page)
	}
	return page
}

// Sizes that the tests expect of the console.
const (
	pageSize  = 50
	smallForm = 64 << 10
	maxForm   = 16 << 20
)

// isPublicPage reports whether a route of the console needs no login.
func isPublicPage(pattern string) bool {
	return slices.Contains([]string{"GET /login", "POST /login", "POST /logout", "GET /style.css"}, pattern)
}

var shellWords = regexp.MustCompile(` --[a-z]|postraft [a-z]`)

// prefilledFields match the hidden fields of a page, and the visible ones that a preview is computed from.
var prefilledFields = []*regexp.Regexp{
	regexp.MustCompile(`type="hidden" name="([^"]*)" value="([^"]*)"`),
	regexp.MustCompile(`type="radio" name="(mode)" value="([^"]*)" checked`),
	regexp.MustCompile(`<input name="(old|new)" value="([^"]*)"`),
	regexp.MustCompile(`<input id="\w+" name="(\w+)"(?: type="date")? value="([^"]*)"`),
	regexp.MustCompile(`<textarea id="\w+" name="(text|value|afterwards)"[^>]*>\n([^<]*)`),
}

// hidden returns more, followed by the names and values of the prefilled fields of a page. The first value of a name counts.
func hidden(page string, more ...string) []string {
	for _, field := range prefilledFields {
		for _, m := range field.FindAllStringSubmatch(page, -1) {
			more = append(more, m[1], html.UnescapeString(m[2]))
		}
	}
	return more
}

// fieldOf returns the value of a prefilled field of a page, or "".
func fieldOf(page, name string) string {
	fields := hidden(page)
	for i := 0; i < len(fields); i += 2 {
		if fields[i] == name {
			return fields[i+1]
		}
	}
	return ""
}

// newDesk returns somebody who may change everything on the relay of newRelay, whose main.cf has more lines.
func newDesk(t testing.TB, lines string) (*localClient, *remote) {
	n, edit, write := newRelay(t)
	write(lines, "")
	local, r := serveRemote(t, n, edit)
	r.token = token(t, local, api.Token{Name: "desk", Write: true, Admin: true})
	return local, r
}

// TestConsole_CatchAll ensures that the page of an address without an entry says where its mail goes.
func TestConsole_CatchAll(t *testing.T) {
	simulate(t, testConsoleCatchAll)
}

func testConsoleCatchAll(t *testing.T) {
	_, r := newDesk(t, "")
	r.wants(200, "", "PUT", "/v1/tables/virtual/entries/@example.com", `{"value":"rest@example.org"}`)
	r.wants(200, "rest@example.org", "GET", "/tables/virtual/entry?key=nobody@example.com", "")
}

// TestConsole_Import ensures that pasted lines remove nothing, that removals come first, and that a table can be downloaded.
func TestConsole_Import(t *testing.T) {
	simulate(t, testConsoleImport)
}

func testConsoleImport(t *testing.T) {
	_, r := newDesk(t, "")
	const path, text = "/tables/virtual/import", "abe@example.com abe@example.org\n"
	stale := r.send(200, "add 1, change 0 and remove 0", path, "text", text)
	page := r.send(200, "add 1, change 0 and remove 3", path, "text", text, "mode", "replace")
	if _, rows, _ := strings.Cut(page, `class="difference"`); strings.Index(rows, "bob@") > strings.Index(rows, "abe@") {
		t.Error("the removals do not come first")
	}
	r.send(422, text, path, hidden(page)...)
	r.send(303, "Undo", path, hidden(page, "force", "yes")...)
	r.send(412, text, path, hidden(stale)...)
	r.wants(200, "abe@example.org\n", "GET", "/tables/virtual/download", "")
	r.send(200, "is not an email address", path, "text", "x@example.com x@@example.org")
	for _, bad := range []string{"alone", "name:value", "/^a$/ b"} {
		r.send(422, bad, path, "text", bad)
	}
}

// TestConsole_NoMajority ensures that forms are answered soon without a majority, and come back with what was typed.
func TestConsole_NoMajority(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		n := tables.Node{Node: c.Leader().Node}
		opstest.Fill(t, n, opstest.Pairs("a", "1"))
		r := serveSimulated(t, n, api.Token{Name: "desk", Write: true, Admin: true})
		for _, follower := range c.Followers() {
			follower.Kill()
		}
		for _, path := range []string{"/tables/t/entry", "/tables/t/import", "/people"} {
			began := time.Now()
			page := r.send(503, "Nothing was saved", path, "key", "k", "value", "my-words", "text", "k my-words", "name", "my-words")
			if took := time.Since(began); took > 5*time.Second || !strings.Contains(page, "my-words") {
				t.Errorf("%s after %v: %s", path, took, page)
			}
		}
		r.wants(200, "Changes cannot be saved", "GET", "/relays", "")

		// Without a leader from which to catch up, the node decides on an unknown token by itself.
		r.wants(401, "", "GET", "/v1/status", "", "Authorization", "Bearer unknown.TOKEN")
	})
}

// TestConsole_ExpiredSession ensures that a form outlives the session, and a wrong token after that.
func TestConsole_ExpiredSession(t *testing.T) {
	simulate(t, testConsoleExpiredSession)
}

func testConsoleExpiredSession(t *testing.T) {
	local, r := serveRemote(t, opstest.NewNode(t, nil), nil)
	desk := token(t, local, api.Token{Name: "desk", Write: true})
	page := r.send(403, "my words", "/tables/t/entry", "key", "k", "value", "my words")
	page = r.send(403, "token is invalid", "/tables/t/entry", hidden(page, "token", "desk.wrong")...)
	if strings.Contains(page, "desk.wrong") {
		t.Errorf("the page has the token: %s", page)
	}
	r.send(303, "", "/tables/t/entry", hidden(page, "token", desk)...)
	r.wants(200, "my words", "GET", "/v1/tables/t/entries/k", "", "Authorization", "Bearer "+desk)
	upload := "--x\r\nContent-Disposition: form-data; name=file; filename=f\r\n\r\nnew 1\n" + strings.Repeat("#\n", smallForm)
	_, page, _ = r.do("POST", "/tables/t/import", upload+"\r\n--x--\r\n", "Content-Type", "multipart/form-data; boundary=x")
	r.send(200, "add 1, change 0", "/tables/t/import", hidden(page, "token", desk)...)
	for next, want := range map[string]string{"/changes?by=x": "/changes?by=x", "//example.com": "/", `/\example.com`: "/",
		`/tables/../\example.com`: "/", "https://example.com": "/", "/../other": "/"} {
		got := r.wants(303, "", "POST", "/login?next="+url.QueryEscape(next), "token="+desk, form("")...)
		if resolve(t, "/sub/login", got.Get("Location")) != "/sub"+want {
			t.Errorf("a login for %s leads to %s", next, got.Get("Location"))
		}
	}
}

// TestConsole_Purposes ensures that a form checks a value as what main.cf uses the table for, or else as what the table holds.
func TestConsole_Purposes(t *testing.T) {
	simulate(t, testConsolePurposes)
}

func testConsolePurposes(t *testing.T) {
	_, r := newDesk(t, "smtpd_restriction_classes = strict\nsmtpd_helo_restrictions = check_helo_access proxy:raft:t\n"+
		"alias_maps = proxy:raft:local")
	for name, value := range map[string]string{"local": "x", "lists": "a@example.com", "blocks": "REJECT", "ways": "smtp:",
		"any": "write to a@example.com"} {
		r.wants(200, "", "PUT", "/v1/tables/"+name, "k "+value)
	}
	r.wants(200, "", "PUT", "/v1/tables/virtual/entries/a@example.com", `{"value":"a@example.org"}`)
	count := 0
	for _, x := range []struct {
		tables    string
		good, bad []string
	}{
		{"virtual lists", []string{"a@example.com\nb@bücher.example", `"Berg, A" <a@example.com>`, "@example.org"},
			[]string{"a.example.com", "a@example.com\nb@", "REJECT"}},
		{"local", []string{"root\n\"|/bin/x a,b\""}, []string{"a@"}},
		{"t blocks", []string{"OK", "reject go, away", "550 5.7.1 no", "REDIRECT a@example.com", "FILTER smtp:[::1]:10024", "strict"},
			[]string{"REJCT", "550", "REDIRECT", "a@example.com"}},
		{"transport ways", []string{":", "smtp:[a.example]:25, b.example", "error:no more", "smtp:inside.example"},
			[]string{"mail.example.com", "smtp:[a", "[a.example]:25"}},
		{"any", []string{"any, thing"}, nil},
	} {
		for table := range strings.FieldsSeq(x.tables) {
			for _, value := range slices.Concat(x.good, x.bad) {
				count++
				key := fmt.Sprint(count, "@example.com")
				if table == "t" {
					key = fmt.Sprint("host", count, ".example.net") // No HELO name is an address.
				}
				path, fields := "/tables/"+table+"/entry", []string{"key", key, "value", value}
				if slices.Contains(x.good, value) {
					r.send(303, value, path, fields...)
				} else {
					r.send(422, value, path, fields...)
				}
			}
		}
	}
	doubtful := r.send(422, "looks wrong", "/tables/virtual/entry", "key", "root", "value", "admin")
	r.send(303, "Saved.", "/tables/virtual/entry", hidden(doubtful, "sure", "on", "problems", "on", "takeover", "on")...)
	r.send(412, "ann@example.org", "/tables/virtual/entry", "key", "ANN@example.com", "value", "b@example.org")
	r.send(409, "not a list of blocked senders", "/tables/virtual/block", "sender", "example.net")
}

// TestConsole_Rights ensures that a reader is offered no change and can make none, and that no page shows text as markup.
func TestConsole_Rights(t *testing.T) {
	simulate(t, testConsoleRights)
}

func testConsoleRights(t *testing.T) {
	local, r := newDesk(t, "")
	doubtful := r.send(422, "looks wrong", "/tables/virtual/entry", "key", "<i>@example.com", "value", "<i>, ann@example.org")
	r.send(303, "Undo", "/tables/virtual/entry", hidden(doubtful, "sure", "on", "problems", "on")...)
	index := r.wants(200, "", "PUT", "/v1/tables/virtual/entries/c@example.com", `{"value":"<i>"}`).Get(api.IndexHeader)
	_, preview, _ := r.do("GET", "/replace?old=ann@example.org", "")
	r.token = token(t, local, api.Token{Name: "reader"})
	query := "?key=%3Ci%3E@example.com&q=%3Ci%3E&old=ann@example.org&address=c@example.com&name=example.com&force=1&index=" + index
	for _, pattern := range console.Patterns() {
		if isPublicPage(pattern) {
			continue
		}
		method, path, _ := strings.Cut(strings.NewReplacer("{table}", "virtual", "{$}", "").Replace(pattern), " ")
		if method == "POST" {
			reason := "reader is read-only"
			if strings.HasPrefix(path, "/people") {
				reason = "reader may not manage tokens"
			}
			r.send(403, reason, path+query, hidden(preview)...)
		} else if status, page, _ := r.do(method, path+query, ""); status != 200 && status != 403 ||
			strings.Count(page, `method="post"`) > 1 || strings.Contains(page, "<i>") && !strings.HasSuffix(path, "/download") {
			t.Errorf("%s: %d %s", path, status, page)
		}
	}
}

// TestConsole_Rules ensures that rules are changed as one text, and that the change can be seen and undone.
func TestConsole_Rules(t *testing.T) {
	simulate(t, testConsoleRules)
}

func testConsoleRules(t *testing.T) {
	_, r := newDesk(t, "")
	r.wants(200, "", "PUT", "/v1/tables/rules?type=regexp", "/a/ OK\n")
	editor := r.shows(true, "/a/ OK\n</textarea>", "/tables/rules/import")
	page := r.send(200, "Line 2", "/tables/rules/import", hidden(editor, "text", "/a/ OK\n/b/ HOLD\n")...)
	index := regexp.MustCompile(`index=\d+`).FindString(r.send(303, "Saved.", "/tables/rules/import", hidden(page)...))
	r.wants(200, "Matched by line 2", "GET", "/tables/rules/entry?key=b", "")
	r.wants(200, "/b/ HOLD", "GET", "/change?"+index, "")
	r.wants(200, index, "GET", "/changes?week=last&table=rules", "")
	r.wants(200, "no such change", "GET", "/changes?week=2020-01-06", "")
	r.send(303, "Undone.", "/undo?"+index)
	r.wants(200, "No rule", "GET", "/tables/rules/entry?key=b", "")
}

// TestConsole_WholeChange ensures that the page of an import shows what the import did, whatever has happened since.
func TestConsole_WholeChange(t *testing.T) {
	simulate(t, testConsoleWholeChange)
}

func testConsoleWholeChange(t *testing.T) {
	_, r := newDesk(t, "")
	_, reply, _ := r.do("PUT", "/v1/tables/t", "a first\nb 2\nc second\n")
	for _, x := range [][2]string{{"a", "later"}, {"a", "1"}, {"b", "later"}, {"d", "later"}} {
		r.wants(200, "", "PUT", "/v1/tables/t/entries/"+x[0], `{"value":"`+x[1]+`"}`)
	}
	_, page, _ := r.do("GET", "/change?index="+regexp.MustCompile(`"version":(\d+)`).FindStringSubmatch(reply)[1], "")
	got := fmt.Sprint(regexp.MustCompile(`key=\w+|<mark>\w+`).FindAllString(page, -1))
	if got != "[key=a <mark>1 <mark>first key=ba <mark>3 key=c <mark>second]" {
		t.Errorf("the page has %s", got)
	}
}
