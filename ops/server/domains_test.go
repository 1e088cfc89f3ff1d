package server

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/console"
	"postraft/ops/host/task"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// otherKeys are not of example.com. Their values are "secret".
var otherKeys = []string{"", "secret@example.org", "a@notexample.com", "a@sub.example.com", ".example.com", "a@example.com.org",
	`"a@example.com"@example.org`, `"a@example.com"`, "example.com@", "a@ex\u0430mple.com", "a%example.com"}

// twoDomains serves the table t with otherKeys and three keys of example.com, and the table rules. The tokens are for all keys,
// and for example.com. When the test ends, otherKeys must be unchanged.
func twoDomains(t *testing.T) (n tables.Node, all, own *remote) {
	n = opstest.NewNode(t, nil)
	local, all := serveRemote(t, n, nil)
	all.token = token(t, local, api.Token{Name: "all", Write: true, Admin: true})
	all.wants(200, "", "PUT", "/v1/tables/t?force", "a@example.com 1\n@example.com 2\nexample.com 3\nsecret@example.org old\n")
	all.wants(200, "", "PUT", "/v1/tables/rules?type=regexp", "/example/ secret\n")
	table := n.Table("t", fsm.WayCommand)
	for _, key := range otherKeys {
		if err := table.Update(t.Context(), []byte(key), []byte("secret")); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if value, _, err := table.Lookup([]byte(key)); string(value) != "secret" {
				t.Errorf("%q has become %q, %v", key, value, err)
			}
		})
	}
	secret := token(t, local, api.Token{Name: "own", Domains: []string{"Example.COM"}, Write: true, Admin: true})
	return n, all, &remote{t: t, url: all.url, http: all.http, token: secret}
}

// TestDomains_PageOfImport ensures that the page of an import has only the token's keys, whether or not they have changed since.
func TestDomains_PageOfImport(t *testing.T) {
	t.Parallel()
	n, all, own := twoDomains(t)
	all.wants(200, "", "PUT", "/v1/tables/new", "kept@example.com 1\nedited@example.com 1\nkept@example.org 1\nedited@example.org 1\n")
	imported, _ := n.FSM().State().Table("new")
	all.wants(200, "", "PUT", "/v1/tables/new/entries/edited@example.com", `{"value":"2"}`)
	all.wants(200, "", "PUT", "/v1/tables/new/entries/edited@example.org", `{"value":"2"}`)

	_, page, _ := own.do("GET", fmt.Sprint("/change?index=", imported.Version), "")
	for _, user := range []string{"kept", "edited"} {
		if !strings.Contains(page, user+"@example.com") || strings.Contains(page, user+"@example.org") {
			t.Errorf("want %s only in example.com: %s", user, page)
		}
	}
}

// TestDomains_EveryEndpoint ensures that no endpoint and no page shows or changes a key of another domain, or a rule.
func TestDomains_EveryEndpoint(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	n, _, r := twoDomains(t)
	for index := range n.FSM().State().Index + 1 {
		if _, page, _ := r.do("GET", fmt.Sprint("/change?index=", index), ""); strings.Contains(page, "secret") {
			t.Errorf("change %d: %s", index, page)
		}
	}
	var stream strings.Builder
	fsm.WriteChanges(&stream, fsm.Additions(opstest.Pairs("a@example.com", "9")))
	for _, pattern := range slices.Concat(apiPatterns(), console.Patterns()) {
		if isPublicPage(pattern) {
			continue
		}
		method, path, _ := strings.Cut(strings.TrimSuffix(pattern, "{$}"), " ")
		for _, at := range [][2]string{{"t", ""}, {"t", "a@sub.example.com"}, {"rules", "a@example.com"}} {
			target := strings.NewReplacer("{table}", at[0], "{key...}", at[1], "{name}", "all").Replace(path) +
				"?force&explain&text=e&q=e&address=a@sub.example.com"
			if at[1] != "" && !strings.Contains(path, "{key") {
				target += "&table=" + at[0] + "&key=" + at[1]
			}
			for _, body := range [][2]string{{"application/json", `{"value":"x"}`}, {"application/json", `[""]`},
				{"text/plain", "a@example.com 8\n"}, {api.EntriesMediaType, stream.String()}} {
				header := []string{"Accept", body[0], "Content-Type", body[0]}
				if strings.HasSuffix(path, "/watch") || strings.HasSuffix(path, "/steps") { // they have no end
					header = append(header, api.TimeoutHeader, "20ms")
				}
				status, reply, _ := r.do(method, target, body[1], header...)
				closed := isOperatorOnly(pattern)
				if closed && status != 403 || strings.Contains(reply, "secret") || strings.Contains(reply, "c2VjcmV0") { // base64
					t.Errorf("%s %s: %d %.300q", method, target, status, reply)
				}
			}
		}
	}
}

// TestDomains_Keys ensures which keys belong to a domain.
func TestDomains_Keys(t *testing.T) {
	t.Parallel()
	n, all, r := twoDomains(t)
	put := func(status int, table string, keys ...string) {
		t.Helper()
		for _, key := range keys {
			r.wants(status, "", "PUT", entryPath(table, key), `{"value":"x"}`)
		}
	}
	put(403, "t", otherKeys...)
	put(200, "t", "B@EXAMPLE.com", "@example.com", "example.com", `"a@example.org"@example.com`)
	r.wants(403, "restricted to keys of example.com", "POST", "/tables/t/entry", "key=new@example.org&value=x", form("")...)

	r = all.issue(`{"name":"street","write":true,"domains":["straße.example","bücher.example"]}`)
	all.wants(200, "", "PUT", "/v1/tables/bytes?no_utf8", "k v\n")
	put(200, "t", "a@BÜCHER.example", "a@straße.example", "a@strasse.example") // the last two are one key for Postfix
	put(403, "t", "a@xn--bcher-kva.example")
	put(200, "bytes", "a@Straße.example")
	put(403, "bytes", "a@strasse.example")

	cache := &fsm.Create{Table: "cache", Type: "hash", Settings: dict.Settings{MaxEntries: 1}}
	opstest.Alter(t, n, cache)
	put(403, "cache", "a@bücher.example")

	// The hash must cover the domains, so that a reader which ignores them does not accept the token.
	var stored api.Token
	value, _, _ := n.Table(dict.TokenTable, fsm.WayUnknown).Lookup([]byte("street"))
	if hash := sha256.Sum256([]byte(r.token)); json.Unmarshal(value, &stored) != nil || slices.Equal(stored.Hash, hash[:]) {
		t.Errorf("a reader that ignores the domains would give all keys to %s", value)
	}
}

// TestDomains_Table ensures that the keys of a domain behave as a table of their own.
func TestDomains_Table(t *testing.T) {
	t.Parallel()
	n, all, r := twoDomains(t)
	const text = "@example.com\t2\na@example.com\t1\nexample.com\t3\n"
	seen := r.wants(200, text, "GET", "/v1/tables/t", "", "Accept", "text/plain").Get("ETag")
	for _, path := range []string{"status", "tables", "tables/t"} {
		r.wants(200, `"name":"t","type":"hash","entries":3,"bytes":39,`, "GET", "/v1/"+path, "")
	}
	r.wants(200, `[{"key":"a@example.com","value":"1"}]`, "GET", "/v1/tables/t/entries?after=@example.com&limit=1", "")
	r.wants(403, "1 of 4", "PUT", "/v1/tables/t", text+"new@example.org 1\n")
	r.wants(403, "cannot create", "PUT", "/v1/tables/new", text)
	r.wants(403, "folds", "PUT", "/v1/tables/t?no_utf8", text)
	r.wants(422, "3 of 3 entries", "PUT", "/v1/tables/t", "")

	before := n.FSM().State().Index
	all.wants(200, "", "PUT", "/v1/tables/t/entries/later@example.org", `{"value":"1"}`)
	r.wants(200, `"added":0,"changed":1,"removed":2,"unchanged":0`, "PUT", "/v1/tables/t", "a@example.com 5\n", "If-Match", seen)
	all.wants(200, "", "PUT", "/v1/tables/t/entries/later@example.org", `{"value":"2"}`)
	r.wants(200, `"key":"a@example.com"`, "GET", "/v1/history?limit=1", "")
	_, history, _ := r.do("GET", "/v1/tables/t/history", "")
	if counts := regexp.MustCompile(`"entries":\d+`).FindAllString(history, -1); fmt.Sprint(counts) != `["entries":0 "entries":3]` {
		t.Errorf("the versions are %s", history)
	}
	r.wants(200, "", "POST", "/v1/tables/t/undo?key=example.com", "")
	r.wants(404, "", "POST", "/v1/tables/t/undo?key=", "")
	r.wants(200, `"added":1,"changed":1,"removed":0,"unchanged":1`, "POST", fmt.Sprint("/v1/tables/t/restore?index=", before), "")
	all.wants(200, `"value":"2"`, "GET", "/v1/tables/t/entries/later@example.org", "")

	preview := r.send(200, "add 1, change 0", "/tables/t/import", "text", text+"new@example.com 4\n")
	r.send(303, "Saved.", "/tables/t/import", hidden(preview)...)
	r.wants(200, "new@example.com", "GET", "/tables/t", "")
}

// TestDomains_Watch ensures that a watch has only the changes of its domain, and gives signs of life while others are busy.
func TestDomains_Watch(t *testing.T) {
	t.Parallel()
	n, _, r := twoDomains(t)
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	done, signs, keys := make(chan error), 0, []string{}
	own, from := tables.Node{Node: n.Node, Domains: []string{"example.com"}}, n.Earliest("t")
	go func() {
		done <- own.Watch(ctx, "t", &from, func(e tables.Event) error { keys = append(keys, string(e.Key)); return nil },
			func(uint64) error {
				if signs++; signs == 2 {
					cancel()
				}
				return nil
			})
	}()
	task.Every(ctx, 50*time.Millisecond, func() { n.Table("t", fsm.WayCommand).Update(ctx, []byte("b@example.org"), []byte("x")) })
	if err := <-done; signs < 2 || fmt.Sprint(keys) != "[@example.com a@example.com example.com]" {
		t.Errorf("%d signs of life, changes of %q, %v", signs, keys, err)
	}
	r.wants(403, "", "GET", "/v1/tables/rules/watch", "")
}

// issue makes a token over the API, and returns its holder.
func (r *remote) issue(body string) *remote {
	r.t.Helper()
	holder := *r
	if _, reply, _ := r.do("POST", "/v1/tokens", body); json.Unmarshal([]byte(reply), &holder.token) != nil {
		r.t.Fatalf("%s: %s", body, reply)
	}
	return &holder
}

// TestTokens_Admin ensures that a token with Admin manages only tokens within its own rights, and is no operator.
func TestTokens_Admin(t *testing.T) {
	t.Parallel()
	_, all, _ := twoDomains(t)
	for _, pattern := range apiPatterns() {
		if method, path, _ := strings.Cut(pattern, " "); isOperatorOnly(pattern) {
			all.wants(403, "run the command on a relay", method, strings.NewReplacer("{", "", "}", "").Replace(path), "")
		}
	}
	all.wants(403, "", "GET", "/v1/tables/"+dict.TokenTable, "")
	for _, domain := range []string{"", "root", "192.0.2", "@example.com", ".example.com", "*.example.com", "a.com,b.com"} {
		all.wants(400, "is not a domain", "POST", "/v1/tokens", `{"name":"x","domains":["`+domain+`"]}`)
	}
	const limits, end = `"tables":["t"],"domains":["example.com"]`, `"expires":"2999-01-01T00:00:00Z"`
	r := all.issue(`{"name":"boss","admin":true,` + limits + `,` + end + `}`)
	for more, why := range map[string]string{
		`"write":true`: "read-only", `"tables":[]`: "tables t", `"tables":["t","u"]`: "tables t",
		`"domains":[]`: "domains", `"domains":["sub.example.com"]`: "domains", `"expires":"2999-01-01T00:00:01Z"`: "expires at"} {
		r.wants(403, why, "POST", "/v1/tokens", `{"name":"x",`+limits+`,`+more+`}`)
	}
	r.wants(409, "already", "POST", "/v1/tokens", `{"name":"all",`+limits+`}`)
	clerk := r.issue(`{"name":"clerk","by":"all",` + limits + `}`)
	clerk.wants(200, "", "GET", "/v1/tables/t/entries/a@example.com", "")
	clerk.wants(403, "may not manage tokens", "GET", "/v1/tokens", "")
	clerk.wants(403, "may not manage tokens", "DELETE", "/v1/tokens/boss", "")
	_, list, _ := r.do("GET", "/v1/tokens", "")
	if strings.Count(list, `"name"`) != 2 || !strings.Contains(list, `"by":"boss",`+end) || strings.Contains(list, "hash") {
		t.Errorf("the list is %s", list)
	}
	r.wants(404, "token own does not exist", "DELETE", "/v1/tokens/own", "")
	r.wants(200, "", "DELETE", "/v1/tokens/clerk", "")
	clerk.wants(401, "revoked", "GET", "/v1/tables", "")
}
