package server

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// TestAPI_HTTP ensures that the API behaves as libraries for HTTP expect it.
func TestAPI_HTTP(t *testing.T) {
	t.Parallel()
	local, shared := serveRemote(t, opstest.NewNode(t, nil), nil)
	shared.token = token(t, local, api.Token{Name: "script", Write: true, Admin: true})
	for name, test := range map[string]func(*testing.T, *localClient, *remote){"conditions": testConditions, "methods": testMethods,
		"way": testWay, "login": testLogin, "bad input": testBadInput, "one connection": testOneConnection} {
		t.Run(name, func(t *testing.T) {
			test(t, local, &remote{t: t, url: shared.url, http: shared.http, token: shared.token})
		})
	}
}

func testConditions(t *testing.T, _ *localClient, r *remote) {
	for path, format := range map[string]string{"/v1/tables/new": "k %d\n", "/v1/tables/t/entries/new": `{"value":"%d"}`} {
		count := 0
		put := func(status int, header ...string) (etag string) {
			t.Helper()
			count++
			sent := r.wants(status, "", "PUT", path, fmt.Sprintf(format, count), header...).Get("ETag")
			_, _, now := r.do("GET", path, "")
			if status == 200 && (sent == "" || sent != now.Get("ETag")) {
				t.Errorf("PUT %s has the ETag %q, and GET %s", path, sent, now.Get("ETag"))
			}
			return now.Get("ETag")
		}
		put(412, "If-Match", "*")
		put(200, "If-None-Match", "*")
		put(412, "If-None-Match", "*")
		etag := put(200, "If-Match", "*")
		etag = put(200, "If-Match", `"x", `+etag)
		etag = put(200, "If-Match", strings.Trim(etag, `"`))
		put(412, "If-Match", `"x", "*", "y,*,z", W/`+etag)
		put(412, "If-None-Match", `"x",W/`+etag)
		put(200, "If-None-Match", `"x", "y"`)
	}
	etag := r.wants(200, "", "PUT", "/v1/tables/new?merge", "l 1\n").Get("ETag")
	r.wants(412, "", "PUT", "/v1/tables/new?digest="+strings.Trim(etag, `"`), "l 1\n", "If-None-Match", "*")
	r.wants(200, "", "PUT", "/v1/tables/new?merge", "m 1\n", "If-Match", etag)
}

// TestAPI_OneCreator ensures that only one of several relays creates a table with If-None-Match.
func TestAPI_OneCreator(t *testing.T) {
	t.Parallel()
	var relays []*remote
	for i, n := range clustertest.New(t, 2).Nodes {
		local, r := serveRemote(t, tables.Node{Node: n.Node}, nil)
		r.token = token(t, local, api.Token{Name: fmt.Sprint("script", i), Write: true})
		testkit.Eventually(t, "the relay answers", func() error { return n.CheckServing(dict.TokenTable) })
		t.Cleanup(r.http.CloseIdleConnections) // Shutdown would wait for a connection that was never used
		relays = append(relays, r)
	}
	for table := range 5 {
		var creators sync.WaitGroup
		var refused atomic.Int32
		for i := range 4 {
			r := relays[i%2]
			creators.Go(func() {
				if status, _, _ := r.do("PUT", fmt.Sprint("/v1/tables/once", table), fmt.Sprint("k ", i), "If-None-Match", "*"); status == 412 {
					refused.Add(1)
				}
			})
		}
		if creators.Wait(); refused.Load() != 3 {
			t.Fatalf("%d of 4 creations of one table were refused", refused.Load())
		}
	}
}

// testWay ensures that an import cannot pass for the work of Postfix, which the history hides and undo ignores.
func testWay(_ *testing.T, _ *localClient, r *remote) {
	r.step("PUT", "/v1/tables/way", "a 1\nb 2\nc 3\n")
	undo := r.step("PUT", "/v1/tables/way?way=1", "a 1\nb 2\nc 4\n")
	r.wants(200, `"way":"import","key":"c"`, "GET", "/v1/history?table=way&no_caches", "")
	r.wants(200, "", "POST", undo, "")
}

func testMethods(t *testing.T, _ *localClient, r *remote) {
	for request, want := range map[string]string{"POST /v1/status": "GET, HEAD", "POST /v1/tables/t": "DELETE, GET, HEAD, PATCH, PUT",
		"POST /v1/tables/t/entries/a": "DELETE, GET, HEAD, PATCH, PUT", "DELETE /v1/tables/t/entries": "GET, HEAD, POST"} {
		method, path, _ := strings.Cut(request, " ")
		if got := r.wants(405, `"kind":"usage"`, method, path, "").Get("Allow"); got != want {
			t.Errorf("%s: Allow is %q, want %s", request, got, want)
		}
	}
}

func testLogin(t *testing.T, local *localClient, r *remote) {
	for _, scheme := range []string{"bearer ", "BEARER  "} {
		r.wants(200, "", "GET", "/v1/tables", "", "Authorization", scheme+r.token)
	}
	late := token(t, local, api.Token{Name: "late", Expires: time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)})
	for _, c := range []struct{ token, text, challenge string }{
		{"", "a token is required", `Bearer realm="postraft"`},
		{late, "expired at 2020-01-02T03:04:05Z", `Bearer realm="postraft", error="invalid_token"`},
		{late + "X", "is invalid or revoked", `Bearer realm="postraft", error="invalid_token"`},
	} {
		r.token = c.token
		if got := r.wants(401, c.text, "GET", "/v1/tables", "").Get("WWW-Authenticate"); got != c.challenge {
			t.Errorf("WWW-Authenticate is %q, want %s", got, c.challenge)
		}
	}
}

func testBadInput(t *testing.T, _ *localClient, r *remote) {
	const path = "/v1/tables/t/entries/bad"
	for body, want := range map[string]string{
		"{\"value\":\"m\xfcller\"}":       "not UTF-8",
		`{"value":"m\udcfcller"}`:         "not UTF-8",
		`{"value":"\ud83d \ude00"}`:       "not UTF-8",
		`{"value":5}`:                     "request: the field value has a JSON number instead of a string",
		`{"value":"x","value_base64":[]}`: "request: the field value_base64 has a JSON array",
		`["x"]`:                           "request: the body has a JSON array instead of an object",
		`{"value":"x"} {"value":"y"}`:     "continues after",
		`{"value":"x"},{"value":"y"}`:     "continues after",
		`{"value_base64":"?"}`:            "value_base64",
		`{"valeu":"x"}`:                   `json: unknown field \"valeu\"`,
		``:                                "empty or ends too early",
	} {
		r.wants(400, want, "PUT", path, body)
	}
	r.wants(404, "", "GET", path, "")
	r.wants(200, "", "PUT", path, `{"value":"\ud83d\uDE00 \\ud83d \ufffd"}`)
	r.wants(200, "\U0001F600 \\\\ud83d \ufffd", "GET", path, "")
	r.wants(200, "", "PUT", path, `{"value_base64":"/A=="}`)
	r.wants(200, `"value_base64":"/A=="`, "GET", path, "")
	r.wants(400, "the field tables.1 has a JSON number", "POST", "/v1/tokens", `{"name":"ann","tables":["t",5]}`)
	r.wants(422, "token name", "POST", "/v1/tokens", `{"name":"Ann B"}`)
	for _, when := range []string{`5`, `"soon"`} {
		r.wants(400, "the field expires ", "POST", "/v1/tokens", `{"name":"x","expires":`+when+`}`)
	}
	for _, method := range []string{"PUT", "DELETE", "GET"} {
		status, reply, _ := r.do(method, path+strings.Repeat("k", dict.MaxKeyLen), `{"value":"x"}`)
		if status != 400 || !strings.Contains(reply, "at most") {
			t.Errorf("%s of a key that is too long: %d %.150s", method, status, reply)
		}
	}
}

func testOneConnection(t *testing.T, _ *localClient, r *remote) {
	var connections atomic.Int32
	transport := r.http.Transport.(*http.Transport).Clone()
	transport.ExpectContinueTimeout = time.Hour
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		connections.Add(1)
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	r.http = &http.Client{Transport: transport, Timeout: r.http.Timeout}
	r.wants(412, "", "PUT", "/v1/tables/t/entries/a", `{"value":"x"}`, "If-None-Match", "*")
	r.wants(412, "", "PUT", "/v1/tables/t", "a 1\n", "If-Match", `"x"`, "Expect", "100-continue")
	r.wants(404, "", "GET", "/v1/tables/t/entries/none", "")
	r.wants(403, "", "PUT", "/v1/snapshot", "unread")
	r.wants(403, "", "PUT", "/v1/snapshot", "never sent", "Expect", "100-continue")
	if connections.Load() != 1 {
		t.Errorf("5 errors took %d connections", connections.Load())
	}
}
