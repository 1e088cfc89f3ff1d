package server

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/opstest"
	"postraft/ops/server/apicert"
	"postraft/ops/source/sourcesync"
	"postraft/ops/tables"
)

// A remote is what somebody on another host sees of an agent.
type remote struct {
	t     testing.TB
	url   string
	http  *http.Client
	token string

	cookie string // a further cookie for every request, as NAME=VALUE; may be empty
}

// serveRemote starts a server for a node, and returns a client on its host and one elsewhere.
func serveRemote(t testing.TB, n tables.Node, edit func(*serverOptions)) (*localClient, *remote) {
	t.Helper()
	if testkit.IsSimulated() {
		return serveInMemory(t, n, edit)
	}
	files := testkit.NewCA(t).Issue("n1", nil)
	certificate := apicert.Certificate{Cert: files.Cert, Key: files.Key}
	ln, err := ListenTLS(t.Context(), "127.0.0.1:0", certificate)
	if err != nil {
		t.Fatal(err)
	}
	local := serveWith(t, n, ln, edit)
	return local, &remote{t: t, url: "https://" + ln.Addr().String(), http: &http.Client{Timeout: testkit.LongPatience,
		Transport:     &http.Transport{TLSClientConfig: client.TLSConfig(certificate.Fingerprint())},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}}
}

// do sends a request, whose header is a list of names and values.
func (r *remote) do(method, path, body string, header ...string) (status int, reply string, received http.Header) {
	r.t.Helper()
	req, err := http.NewRequest(method, r.url+path, strings.NewReader(body))
	if err != nil {
		r.t.Fatal(err)
	}
	if r.token != "" {
		req.Header.Set("Authorization", "Bearer "+r.token)
	}
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	if r.cookie != "" {
		req.Header.Add("Cookie", r.cookie)
	}
	resp, err := r.http.Do(req)
	if err != nil {
		r.t.Fatal(err)
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		r.t.Fatal(err)
	}
	return resp.StatusCode, string(text), resp.Header
}

// wants ensures that a request gets this status and a reply with this text.
func (r *remote) wants(status int, text, method, path, body string, header ...string) http.Header {
	r.t.Helper()
	got, reply, received := r.do(method, path, body, header...)
	if got != status || !strings.Contains(reply, text) {
		r.t.Errorf("%s %s: %d %s; want %d %s", method, path, got, reply, status, text)
	}
	return received
}

func token(t testing.TB, c *localClient, want api.Token) string {
	t.Helper()
	create := c.operator.CreateToken
	if c.Client != nil {
		create = c.CreateToken
	}
	text, err := create(t.Context(), want)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

// TestAPI_Rights ensures that a token allows what it was made for and nothing else, and that it ends when it is revoked.
func TestAPI_Rights(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, nil)
	opstest.Alter(t, n, &fsm.Create{Table: "other", Type: "hash"})
	log := &opstest.Log{}
	local, r := serveRemote(t, n, func(cfg *serverOptions) { cfg.Logger = slog.New(slog.NewTextHandler(log, nil)) })
	r.wants(401, "a token is required", "GET", "/v1/status", "")
	reader := token(t, local, api.Token{Name: "reader", Tables: []string{"t"}})
	writer := token(t, local, api.Token{Name: "writer", Tables: []string{"t"}, Write: true})
	all := token(t, local, api.Token{Name: "all", Write: true})

	r.token = reader
	r.wants(200, `"value":"1"`, "GET", "/v1/tables/t/entries/a", "")
	r.wants(200, `[{"name":"t"`, "GET", "/v1/tables", "")
	r.wants(403, "is read-only", "PUT", "/v1/tables/t/entries/a", `{"value":"x"}`)
	r.wants(403, "has no access to table other", "GET", "/v1/tables/other", "")
	r.wants(403, "is read-only", "PUT", "/v1/tables/t", "x y\n")
	for _, token := range []string{reader, writer, all} {
		r.token = token
		for _, path := range []string{"/v1/tables/" + dict.TokenTable, "/v1/tables/" + dict.TokenTable + "/entries",
			"/v1/tables/x%2F..%2Fpostraft.tokens", "/v1/snapshot", "/v1/tokens", "/v1/sources"} {
			if status, reply, _ := r.do("GET", path, ""); status == 200 {
				t.Errorf("%s may read %s: %s", token, path, reply)
			}
		}
		for _, path := range []string{"/v1/leave", "/v1/keyring?do=reload", "/v1/join?address=x"} {
			r.wants(403, "not available with a token", "POST", path, "{}")
		}
		r.wants(403, "may not create, configure or drop", "POST", "/v1/commands", "{}")
		r.wants(403, "may not manage tokens", "POST", "/v1/tokens", "{}")
		r.wants(403, dict.TokenTable, "PUT", "/v1/tables/"+dict.TokenTable+"/entries/me", `{"value":"{}"}`)
	}
	r.token = writer
	r.wants(200, `"changed":`, "PUT", "/v1/tables/t/entries/New%2Fkey", `{"value":"v"}`)
	h, err := local.History(t.Context(), "t", []byte("new/key"))
	if err != nil || len(h.Events) != 1 || h.Events[0].Token != "writer" {
		t.Errorf("the history does not name the token: %+v, %v", h, err)
	}
	if text := log.String(); !strings.Contains(text, `token=writer table=t`) || strings.Contains(text, "new/") {
		t.Errorf("the log has to say who has changed which table, and no key: %s", text)
	}
	session := r.logIn(writer)
	if err := local.RevokeToken(t.Context(), "writer"); err != nil {
		t.Fatal(err)
	}
	r.wants(401, "revoked", "GET", "/v1/tables/t/entries/a", "")
	r.wants(303, "", "GET", "/tables/t", "", form(session, "Authorization", "")...)
	r.token = token(t, local, api.Token{Name: "late", Expires: time.Now().Add(-time.Second)})
	r.wants(401, "expired", "GET", "/v1/status", "")
}

// TestAPI_Tables ensures that a script can read and replace a table as text, and cannot undo what it has not seen.
func TestAPI_Tables(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, nil)
	local, r := serveRemote(t, n, nil)
	r.token = token(t, local, api.Token{Name: "script", Write: true})
	seen := r.wants(200, "a\t1\nb\t2\nba\t3\n", "GET", "/v1/tables/t", "", "Accept", "text/plain").Get("ETag")
	r.wants(200, `"added":1,"changed":1,"removed":1`, "PUT", "/v1/tables/t?dry_run", "a 2\nb 2\nc 4\n")
	r.wants(422, "use --force", "PUT", "/v1/tables/t", "")
	r.wants(422, "no entries or comments", "PUT", "/v1/tables/new", "")
	r.wants(200, `"added":0`, "PUT", "/v1/tables/new", "# nobody\n")
	r.wants(200, `"changed":1`, "PUT", "/v1/tables/t?source=7", "a 5\nb 2\nba 3\n")
	if _, history, _ := r.do("GET", "/v1/tables/t/history?key=a", ""); strings.Contains(history, `"way":"rename"`) {
		t.Errorf("an import passes for a rename, whose former version counts as no memory: %s", history)
	}
	r.wants(200, `"changed":1`, "PUT", "/v1/tables/t", "a 1\nb 2\nba 3\n")
	r.wants(422, "line 2", "PUT", "/v1/tables/t", "a 1\nb\n")
	r.wants(200, `"changed":1`, "PUT", "/v1/tables/t", "a 2\nb 2\nba 3\n", "If-Match", seen)
	r.wants(412, `"kind":"changed"`, "PUT", "/v1/tables/t", "a 1\nb 2\nba 3\n", "If-Match", seen)

	seen = r.wants(200, `"value":"2"`, "GET", "/v1/tables/t/entries/A", "").Get("ETag")
	r.wants(404, `"status":404`, "GET", "/v1/tables/t/entries/none", "")
	r.wants(412, "", "PUT", "/v1/tables/t/entries/a", `{"value":"x"}`, "If-None-Match", "*")
	r.wants(200, "", "PUT", "/v1/tables/t/entries/a", `{"value":"3"}`, "If-Match", seen)
	r.wants(412, "", "DELETE", "/v1/tables/t/entries/a", "", "If-Match", seen)
	r.wants(400, "want", "PUT", "/v1/tables/t/entries/a", `{}`)
	r.wants(200, "", "PUT", "/v1/tables/t/entries/new", `{"value":"3"}`, "If-None-Match", "*")
	r.wants(200, "", "DELETE", "/v1/tables/t/entries/new", "", "If-Match", "*")
	r.wants(404, "", "DELETE", "/v1/tables/t/entries/new", "")
	r.wants(200, `[{"key":"b","value":"2"}]`, "GET", "/v1/tables/t/entries?after=a&limit=1", "")
	r.wants(200, `[{"key":"b","value":"2"},{"key":"ba","value":"3"}]`, "GET", "/v1/tables/t/entries?prefix=b", "")
}

// TestConsole_LargeImport ensures that the second form of an import has the whole text, and that a text that is too large is an
// error. Taken for an empty one, it would remove all entries.
func TestConsole_LargeImport(t *testing.T) {
	testkit.Slow(t)
	simulate(t, testConsoleLargeImport)
}

func testConsoleLargeImport(t *testing.T) {
	local, r := serveRemote(t, opstest.NewNode(t, nil), nil)
	r.token = token(t, local, api.Token{Name: "writer", Write: true})
	text := "a 2\n" + strings.Repeat("# "+strings.Repeat("@", 126)+"\n", maxForm/2/129)
	r.wants(400, "too large", "POST", "/tables/t/import", "text="+url.QueryEscape(text+text),
		"Content-Type", "application/x-www-form-urlencoded")
	form := "--x\r\nContent-Disposition: form-data; name=\"text\"\r\n\r\n" + text + "\r\n--x--\r\n"
	_, page, _ := r.do("POST", "/tables/t/import", form, "Content-Type", "multipart/form-data; boundary=x")
	if !strings.Contains(page, `name="text" value="a 2`) ||
		strings.Count(page, `enctype="multipart/form-data"`) != strings.Count(page, `/import"`) {
		t.Errorf("the text would grow on its way back: %.3000s", page)
	}
}

// TestAPI_ImportFollowed ensures that an import is refused if the table's source would undo it, as the change of an entry is.
func TestAPI_ImportFollowed(t *testing.T) {
	t.Parallel()
	local, r := serveRemote(t, opstest.NewNode(t, nil), func(cfg *serverOptions) {
		cfg.Sources = []sourcesync.Table{{Table: "t", Every: time.Minute}}
	})
	r.token = token(t, local, api.Token{Name: "writer", Write: true})
	r.wants(409, "would undo", "PUT", "/v1/tables/t/entries/a", `{"value": "2"}`)
	r.wants(409, "would undo", "PUT", "/v1/tables/t", "a 2\nb 2\nba 3\n")
	r.wants(409, "would undo", "POST", "/tables/t/import", "text=a+2", "Content-Type", "application/x-www-form-urlencoded")
	if _, err := local.Import(t.Context(), "t", tables.ImportOptions{}, opstest.Pairs("a", "2", "b", "2")); api.Classify(err).Kind != api.Refused {
		t.Errorf("table import: %v", err)
	}
	r.wants(200, `"changed":1`, "PUT", "/v1/tables/t?dry_run", "a 2\nb 2\nba 3\n")
	r.wants(200, `"changed":1`, "PUT", "/v1/tables/t?force", "a 2\nb 2\nba 3\n")

	before, err := local.History(t.Context(), "t", nil)
	if err != nil || len(before.Versions) == 0 {
		t.Fatalf("history: %+v, %v", before, err)
	}
	restore := fmt.Sprintf("/v1/tables/t/restore?index=%d", before.Versions[len(before.Versions)-1].Version)
	r.wants(409, "would undo", "POST", restore, "")
	r.wants(200, `"changed":1`, "POST", restore+"&dry_run", "")
	r.wants(200, `"changed":1`, "POST", restore+"&force", "")
}

// TestAPI_WatchedFile ensures that a change of a table that a node fills from a file needs force, and that the replies and the
// console name the file.
func TestAPI_WatchedFile(t *testing.T) {
	t.Parallel()
	local, r := serveRemote(t, opstest.NewNode(t, func(cfg *cluster.Config) {
		cfg.WatchedFiles = []cluster.WatchedFile{{Node: "mx2", Table: "t", Path: "/etc/postfix/t"}, {Node: "mx2", Table: "u", Path: "/u"}}
	}), nil)
	r.token = token(t, local, api.Token{Name: "writer", Write: true})
	const want = "table t is imported from the file /etc/postfix/t on mx2, "
	testkit.Eventually(t, "the reply names the file", func() error {
		header := r.wants(200, `"changed":`, "PUT", "/v1/tables/t/entries/a?force", `{"value": "2"}`)
		if got := header.Get("Postraft-Warning"); !strings.HasPrefix(got, want) || strings.Contains(got, "/u") {
			return errors.New(got)
		}
		return nil
	})
	r.wants(409, want, "PUT", "/v1/tables/t/entries/a", `{"value": "3"}`)
	r.wants(200, want, "GET", "/tables/t/entry?key=a", "")

	// An import may create the table, but the editor in the console may not change its rules.
	r.step("PUT", "/v1/tables/u?type=regexp", "/a/ OK\n")
	r.step("PUT", "/v1/tables/u?type=regexp", "/a/ OK\n") // This one changes nothing.
	r.wants(409, "/u on mx2", "PUT", "/v1/tables/u?type=regexp", "/a/ HOLD\n")
	r.send(409, "Change the file instead.", "/tables/u/import", "text", "/a/ REJECT\n")
}

// TestAPI_LargestEntry ensures that an entry of the largest size can be written and read, whatever its bytes are.
func TestAPI_LargestEntry(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	c := serveLocal(t, opstest.NewNode(t, nil), nil)
	for _, b := range []string{"x", "\xff", "<", "\x01"} {
		key, value := []byte(strings.Repeat(b, dict.MaxKeyLen)), []byte(strings.Repeat(b, dict.MaxValueLen))
		if err := c.Put(t.Context(), "t", key, value, false); err != nil {
			t.Errorf("%q: %v", b, err)
		} else if e, err := c.Get(t.Context(), "t", key, true, false); err != nil || !bytes.Equal(e.ValueBytes(), value) {
			t.Errorf("%q: %d bytes, %v", b, len(e.ValueBytes()), err)
		}
		if found, err := c.Delete(t.Context(), "t", key, false); err != nil || !found {
			t.Errorf("%q: %v, %v", b, found, err)
		}
	}
}
