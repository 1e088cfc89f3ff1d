package server

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/console"
	"postraft/ops/opstest"
	"postraft/ops/server/apicert"
)

// form is the header of a form that a browser sends with a session credential in its cookie.
func form(session string, more ...string) []string {
	return append([]string{"Content-Type", "application/x-www-form-urlencoded", "Cookie", console.SessionCookie + "=" + session}, more...)
}

// TestConsole_OtherSites ensures that pages of other sites can neither log a browser in, nor change a table with its cookie, nor
// show the console in a frame.
func TestConsole_OtherSites(t *testing.T) {
	simulate(t, testConsoleOtherSites)
}

func testConsoleOtherSites(t *testing.T) {
	local, r := serveRemote(t, opstest.NewNode(t, nil), nil)
	secret := token(t, local, api.Token{Name: "person", Write: true})
	cookie := r.logIn(secret)
	for _, header := range [][]string{{"Origin", "https://evil.example.com"}, {"Origin", "null"}, {"Sec-Fetch-Site", "cross-site"},
		{"Sec-Fetch-Site", "same-site"}} {
		r.wants(403, "", "POST", "/login", "token="+secret, form("", header...)...)
		r.wants(403, "", "POST", "/logout", "", form(cookie, header...)...)
		r.wants(403, "", "POST", "/tables/t/entry", "key=new&value=x", form(cookie, header...)...)
		r.wants(403, "", "POST", "/tables/t/import", "text=a+x", form(cookie, header...)...)
		r.wants(403, "", "PUT", "/v1/tables/t/entries/new", `{"value":"x"}`, form(cookie, header...)...)
	}
	got := r.wants(303, "", "POST", "/login", "token="+secret, form("", "Origin", r.url)...)
	if set := got.Get("Set-Cookie"); !strings.Contains(set, "Secure; SameSite=Strict") || !strings.Contains(set, "HttpOnly") {
		t.Errorf("the cookie is %s", set)
	}
	r.wants(303, "", "POST", "/tables/t/entry", "key=new&value=x", form(cookie, "Sec-Fetch-Site", "same-origin")...)
	got = r.wants(200, "", "GET", "/", "", form(cookie)...)
	if policy := got.Get("Content-Security-Policy"); !strings.Contains(policy, "frame-ancestors 'none'") {
		t.Errorf("other sites may show the console in a frame: %s", policy)
	}
}

// TestAPI_StrangeBytes ensures that no path leads from a table to another one or to another host, and that pages show keys and
// values as text.
func TestAPI_StrangeBytes(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, nil)
	opstest.Alter(t, n, &fsm.Create{Table: "other", Type: "hash"})
	log := &opstest.Log{}
	local, r := serveRemote(t, n, func(cfg *serverOptions) {
		cfg.Logger = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	})
	r.token = token(t, local, api.Token{Name: "writer", Tables: []string{"t"}, Write: true})
	for _, name := range []string{"t%2F..%2Fother", "t%00", "%ff", "other%2F", "t%20other", "%3Cscript%3E"} {
		r.wants(422, "", "GET", "/v1/tables/"+name, "")
		if _, page, _ := r.do("GET", "/tables/"+name, ""); strings.Contains(page, "<script") {
			t.Errorf("the page of table %s has a script: %s", name, page)
		}
	}
	r.wants(404, "has no entry", "GET", "/v1/tables/t/entries/%2e%2e/%2e%2e/other/entries/secret", "")
	r.wants(422, "", "PUT", "/v1/tables/t/entries/secret%00", `{"value":"secret"}`)
	for _, path := range []string{"//evil.example.com/..", "/%5Cevil.example.com/..", "//evil.example.com/x/../y"} {
		_, _, header := r.do("GET", path, "")
		if to, err := url.Parse(header.Get("Location")); err != nil || to.Host != "" || strings.HasPrefix(to.Path, `/\`) {
			t.Errorf("%s leads to %s", path, header.Get("Location"))
		}
	}
	const script = `"><script>alert(1)</script>`
	key := url.QueryEscape(script)
	r.wants(200, "", "PUT", "/v1/tables/t/entries/x?exact&key="+key, `{"value":"'>\u003cscript>"}`)
	for _, path := range []string{"/tables/t?q=x", "/tables/t/entry?key=x" + key, "/tables/t?q=" + key} {
		if _, page, _ := r.do("GET", path, ""); !strings.Contains(page, "&lt;script&gt;") || strings.Contains(page, "<script") {
			t.Errorf("%s: %s", path, page)
		}
	}
	if text := log.String(); strings.Contains(text, "secret") || strings.Contains(text, "alert") {
		t.Errorf("the log has a key or a value: %s", text)
	}
}

// TestAPI_Strangers ensures that who has no token cannot keep a connection, that many who say nothing do not keep others out, and
// that who may only read cannot fill the memory.
func TestAPI_Strangers(t *testing.T) {
	t.Parallel()
	const maxUpload = 1 << 20
	local, r := serveRemote(t, opstest.NewNode(t, nil), func(cfg *serverOptions) { cfg.MaxUpload = maxUpload })
	address := strings.TrimPrefix(r.url, "https://")
	ask := func(header string) (replies int) {
		conn, err := tls.Dial("tcp", address, r.http.Transport.(*http.Transport).TLSClientConfig)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(testkit.Patience))
		io.WriteString(conn, strings.Repeat("GET /v1/members HTTP/1.1\r\nHost: x\r\n"+header+"\r\n", 2)+
			strings.Repeat("GET /style.css HTTP/1.1\r\nHost: x\r\n\r\n", 2))
		for in := bufio.NewReader(conn); ; replies++ {
			resp, err := http.ReadResponse(in, nil)
			if err != nil {
				return replies
			}
			io.Copy(io.Discard, resp.Body)
		}
	}
	r.token = token(t, local, api.Token{Name: "owner"})
	if got := ask(""); got != 1 {
		t.Errorf("a stranger got %d replies over a connection", got)
	}
	if got := ask("Authorization: Bearer " + r.token + "\r\n"); got != 3 {
		t.Errorf("the owner of a token got %d replies over a connection, and then a stranger", got)
	}
	for range 200 {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	r.wants(200, "", "GET", "/v1/status", "")
	var endless strings.Builder
	fsm.WriteChanges(&endless, fsm.Additions(func(yield func(key, value []byte) bool) {
		for i := byte('a'); i < 'z' && yield([]byte{i}, bytes.Repeat([]byte("x"), 100_000)); i++ {
		}
	}))
	r.wants(422, "too large", "POST", "/v1/tables/t/diff", endless.String()[:maxUpload+1])
}

// TestAPI_Revoked ensures that a watch ends with its token.
func TestAPI_Revoked(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, nil)
	local, r := serveRemote(t, n, nil)
	req, err := http.NewRequestWithContext(t.Context(), "GET", r.url+"/v1/tables/t/watch", nil)
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Authorization", "Bearer "+token(t, local, api.Token{Name: "watcher"}))
	resp, err := r.http.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if err := local.RevokeToken(t.Context(), "watcher"); err != nil {
		t.Fatal(err)
	}
	opstest.Fill(t, n, opstest.Pairs("secret", "1"))
	if seen, err := io.ReadAll(resp.Body); err != nil || strings.Contains(string(seen), "secret") {
		t.Errorf("%s, %v", seen, err)
	}
}

// TestAPI_StatusOfOthers ensures that the state of a relay tells nothing of tables that a token is not for.
func TestAPI_StatusOfOthers(t *testing.T) {
	t.Parallel()
	n := opstest.NewNode(t, nil)
	local, r := serveRemote(t, n, func(cfg *serverOptions) {
		cfg.Status = func() api.Status {
			s := api.NewStatus(n)
			s.Aliases, s.Mirrors = []api.Alias{{Name: "hash:/secret", Table: "other"}}, []api.MirrorState{{Table: "other", Error: "secret"}}
			s.AddWarning(api.Warning{Kind: api.WarnTask, Setting: "watch_file", Text: "a file is not imported into table other",
				Since: time.Now(), Cause: "bad rule: secret"})
			s.Fallbacks = []api.FallbackState{{Table: "mysql:/secret.cf", Copy: "other"}}
			s.Dependencies = []api.Dependency{{Without: "the mysql database secret"}}
			s.AddWarning(api.Warning{Kind: api.WarnFallback, Text: "fallback copies answer for mysql:/secret.cf"})
			return s
		}
	})
	r.token = token(t, local, api.Token{Name: "limited", Tables: []string{"t"}})
	for _, path := range []string{"/v1/status", "/relays"} {
		_, reply, _ := r.do("GET", path, "")
		if strings.Contains(reply, "secret") || !strings.Contains(reply, "a file is not imported") {
			t.Errorf("%s: %s", path, reply)
		}
	}
}

// TestServer_StopWithStranger ensures that a stranger who connects and is silent does not make the end of the agent interrupt the
// changes of operators.
func TestServer_StopWithStranger(t *testing.T) {
	t.Parallel()
	disk := newHeldDisk(t)
	n := opstest.NewNode(t, disk.install)
	files := testkit.NewCA(t).Issue("n1", nil)
	ln, err := ListenTLS(t.Context(), "127.0.0.1:0", apicert.Certificate{Cert: files.Cert, Key: files.Key})
	if err != nil {
		t.Fatal(err)
	}
	config := serverConfig(t, n, nil)
	s := listenValidated(t, config)
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { s.Serve() })
	running.Go(func() { s.ServeRemote(ln) })
	stranger, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer stranger.Close()
	disk.hold()
	written := make(chan error, 1)
	running.Go(func() {
		written <- client.New(config.SocketPath, testkit.Patience).Put(t.Context(), "t", []byte("a"), []byte("x"), false)
	})
	<-disk.reached

	ctx, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	running.Go(func() { s.Shutdown(ctx) })
	testkit.Eventually(t, "the admin socket is closed", func() error {
		if conn, err := net.Dial("unix", config.SocketPath); err == nil {
			conn.Close()
			return errors.New("it accepts connections")
		}
		return nil
	})
	// The server must not have spent its time on the stranger first, who would be gone by now.
	stranger.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
	if _, err := stranger.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the stranger was dealt with before the operators: %v", err)
	}
	disk.release()
	if err := <-written; err != nil {
		t.Errorf("a change was interrupted: %v", err)
	}
}
